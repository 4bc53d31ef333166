import { resolve } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { configFileOf } from './zoo-cfg-file.ts';

it.each([
  [undefined, undefined, 'zoo.cfg'],
  ['/conf', undefined, '/conf/zoo.cfg'],
  ['/conf', 'other.cfg', '/conf/other.cfg'],
])('with ZOOCFGDIR=%s and ZOOCFG=%s, the default file is %s', (folder, name, file) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('ZOOCFGDIR', folder);
  vi.stubEnv('ZOOCFG', name);
  expect(configFileOf({})).toBe(resolve(file));
});
