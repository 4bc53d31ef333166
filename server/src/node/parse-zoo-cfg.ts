/** The public zoo.cfg parser. It adds process warnings, which the pure parser in `config/` can't emit. */

import { resolve } from 'node:path';
import { type ParsedZooCfg, parseZooCfg as parse, type ZooCfgOptions } from '../config/zoo-cfg.ts';
import { readJaasFile } from './jaas-file.ts';
import { checkOptions } from './unknown-options.ts';

const OPTIONS = new Set<keyof ZooCfgOptions>([
  'file',
  'properties',
  'readMyid',
  'readDynamicConfig',
  'readJaasFile',
  'gssProvider',
]);

/**
 * Reads the text of a zoo.cfg.
 * @throws ConfigError naming the setting and its place
 */
export function parseZooCfg(text: string, options: Omit<ZooCfgOptions, 'skipsSasl'>): ParsedZooCfg {
  checkOptions('parseZooCfg(text, options)', options, OPTIONS);
  return parse(text, { readJaasFile, ...options, skipsSasl: false }, { resolve });
}
