import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { readZooCfg } from './zoo-cfg-file.ts';

/** @returns the zoo.cfg in a new folder with these files */
function beside(files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), 'java-flags-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
    vi.unstubAllEnvs();
  });
  const all = { 'zoo.cfg': 'dataDir=/d\nclientPort=1', 'jaas.conf': 'Server { M required user_a="b"; };', ...files };
  for (const [name, contents] of Object.entries(all)) writeFileSync(join(folder, name), contents);
  return join(folder, 'zoo.cfg');
}

const REQUIRES_SASL =
  'export JVMFLAGS="-Djava.security.auth.login.config=$ZOOCFGDIR/jaas.conf \\\r\n' +
  '  -Dzookeeper.sessionRequireClientSASLAuth=true -Dzookeeper.unheardOf=1"\r\n';

it('follows java.env, and names its line in a warning', async () => {
  const { config, warnings } = await readZooCfg(beside({ 'java.env': REQUIRES_SASL }));
  expect(config.requiredAuthSchemes).toEqual(['sasl']);
  expect(warnings).toEqual([expect.stringMatching(/java\.env:1: unheardOf: has no effect/)]);
});

it('follows the scripts in ZOOCFGDIR, wherever zoo.cfg is', async () => {
  vi.stubEnv('ZOOCFGDIR', join(beside({ 'java.env': REQUIRES_SASL }), '..'));
  expect((await readZooCfg(beside({}))).config.requiredAuthSchemes).toEqual(['sasl']);
});

it('refuses a script that it cannot read', async ({ skip }) => {
  skip(process.platform === 'win32', 'on Windows, a link to a file needs a privilege');
  const zooCfg = beside({});
  symlinkSync('unmounted', join(zooCfg, '../java.env'));
  await expect(readZooCfg(zooCfg)).rejects.toThrow(/java\.env: .*make it readable/);
});
