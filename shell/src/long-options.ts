/** Commands that Apache ZooKeeper lacks also take `--limit` for `-limit`, and `--json` and `--raw` among their words. */
import { COMMANDS } from './command-table.ts';

/**
 * Leaves the values of flags as they are, and all words after `--`.
 * @param typed a command's name and its words
 */
export function readLongOptions(typed: readonly string[]): {
  readonly words: readonly string[];
  readonly form: 'json' | 'raw' | undefined;
} {
  const command = COMMANDS.get(typed[0] ?? '');
  if (command?.kind !== 'client') return { words: typed, form: undefined };
  const { flags = {} } = command;
  const words: string[] = [];
  let form: 'json' | 'raw' | undefined;
  let isValue = false;
  for (const [at, word] of typed.entries()) {
    if (word === '--' && !isValue) return { words: [...words, ...typed.slice(at)], form };
    const [, name = '', value = '']: string[] = (!isValue && /^--?(\w+)(=.*)?$/s.exec(word)) || [];
    if ((name === 'json' || name === 'raw') && value === '') form = name;
    else words.push(Object.hasOwn(flags, name) ? `-${name}${value}` : word);
    isValue = flags[name] === 'value' && value === '';
  }
  return { words, form };
}
