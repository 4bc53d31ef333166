/** The syntax of the commands, for `help` and for their own refusals. */

export const LOCK_USAGE = 'path [-n] [-w seconds] [-s] [-E code] [-- command args...]';

/** What follows the name of a subcommand. A word in brackets may be left out, and `[-name value]` is a flag. */
export const JOBS_SYNTAX = {
  status: '',
  list: 'state [-match text] [-offset n] [-limit n]',
  find: 'text [-limit n]',
  get: 'id',
  add: '[json] [-file file] [-bytes] [-id id] [-key key] [-priority n] [-attempts n] [-delay time]',
  retry: 'id',
  'retry-all': '[-match text]',
  promote: 'id',
  cancel: 'id',
  remove: 'id',
  clean: 'state [-older time] [-match text]',
  pause: '',
  resume: '',
  schedules: '[-offset n] [-limit n]',
  queues: '[-limit n]',
} as const;

export const SCHEDULE_SYNTAX = { status: '', run: '', pause: '', resume: '' } as const;

export type Syntax = Readonly<Record<string, string>>;

const FLAG = /\[-(\w+)( \w+)?\]/g;

export const flagsOf = (syntax: string): Record<string, 'switch' | 'value'> =>
  Object.fromEntries([...syntax.matchAll(FLAG)].map(([, name, value]) => [name, value ? 'value' : 'switch']));

export function wordsOf(syntax: string): { readonly min: number; readonly max: number } {
  const words = syntax.replace(FLAG, '').match(/\S+/g) ?? [];
  return { min: words.filter((word) => !word.startsWith('[')).length, max: words.length };
}

export const linesOf = (syntax: Syntax): string[] => Object.entries(syntax).map((parts) => parts.join(' ').trimEnd());
