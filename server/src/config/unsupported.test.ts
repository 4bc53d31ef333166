import { describe, expect, test } from 'vitest';
import { ORIGINAL_SETTINGS } from './original-settings.fixture.ts';
import { parseZooCfg } from './zoo-cfg.ts';

describe('the settings of the original', () => {
  test('are all followed, or it is said why they have no effect', () => {
    const file = ORIGINAL_SETTINGS.join('\n');
    const { warnings } = parseZooCfg(`dataDir=/data\nclientPort=2181\n${file}\n`, { file: 'zoo.cfg' });
    expect(ORIGINAL_SETTINGS.length).toBeGreaterThan(140);
    expect(warnings.filter((warning) => warning.includes('does not know'))).toEqual([]);
    expect(warnings.every((warning) => /: (has no effect|is )/.test(warning))).toBe(true);
  });
});
