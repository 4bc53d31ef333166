/** The public zoo.cfg parser. It adds process warnings, which the pure parser in `config/` can't emit. */

import { resolve } from 'node:path';
import { type ParsedZooCfg, parseZooCfg as parse, type ZooCfgOptions } from '../config/zoo-cfg.ts';
import { readJaasFile } from './jaas-file.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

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
  warnOfUnknownOptions('parseZooCfg(text, options)', options, { names: OPTIONS, start: parseZooCfg });
  return parse(text, { readJaasFile, ...options, skipsSasl: false }, { resolve });
}
