import { type ParseArgsConfig, parseArgs } from 'node:util';
import { ToolError } from './tool-output.ts';

/**
 * Parses the arguments of the file tools. Like Apache ZooKeeper's tools, they accept long names after one dash
 * (`-json`, `-left FILE`) and unambiguous prefixes.
 */

type Flags = NonNullable<ParseArgsConfig['options']>;

type Parsed<T extends Flags> = ReturnType<typeof parseArgs<{ options: T; allowPositionals: true }>>;

/** @throws ToolError naming the flag */
export function parseTool<T extends Flags>(words: readonly string[], flags: T): Parsed<T> {
  try {
    return parseArgs({ args: toLongFlags(words, Object.keys(flags)), options: flags, allowPositionals: true });
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    // Node adds advice about its own conventions.
    throw new ToolError(error.message.split('. ')[0] ?? error.message);
  }
}

function toLongFlags(words: readonly string[], names: readonly string[]): string[] {
  const end = words.indexOf('--');
  return words.map((word, at) => {
    const [, begun = '', value = ''] = /^--?([^-=][^=]+)(=.*)?$/s.exec(word) ?? [];
    if (begun === '' || (end !== -1 && at > end)) return word;
    const [name, ...others] = names.includes(begun) ? [begun] : names.filter((each) => each.startsWith(begun));
    return name === undefined || others.length > 0 ? word : `--${name}${value}`;
  });
}
