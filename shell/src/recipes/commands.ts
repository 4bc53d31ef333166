/** The commands of `zkcli` that need recipes. Every start of `zkcli` loads this file, so it imports their code only on use. */
import type { Commands } from '../commands/command.ts';
import { flagsOf, JOBS_SYNTAX, LOCK_USAGE, linesOf, SCHEDULE_SYNTAX, type Syntax } from './usage.ts';

/** The subcommand checks its own words and flags. */
const withSubcommands = (syntax: Syntax) => ({
  usage: 'path [subcommand]',
  flags: flagsOf(Object.values(syntax).join(' ')),
  words: { min: 1, max: Number.POSITIVE_INFINITY },
});

export const recipeCommands: Commands = {
  lock: {
    kind: 'program',
    usage: LOCK_USAGE,
    notes: [
      '-n, -w seconds  give up at once, or after that time, if the lock is taken',
      '-E code  the exit code after giving up; 1 by default',
      '-s  share the lock with others that have -s',
    ],
    timeoutMs: 40_000,
    run: async (words, access) => (await import('./lock.ts')).runLock(words, access),
  },
  jobs: {
    kind: 'client',
    ...withSubcommands(JOBS_SYNTAX),
    words: { min: 0, max: Number.POSITIVE_INFINITY },
    notes: [
      ...linesOf(JOBS_SYNTAX),
      'state: waiting, delayed, dependent, running, failed or done; time: 500ms, 90s, 10m, 12h or 7d',
      'text: a part of the id, key, data or error. Without a path, jobs lists all queues',
    ],
    run: async (typed, access) => (await import('./jobs.ts')).runJobs(typed, access),
  },
  schedule: {
    kind: 'client',
    ...withSubcommands(SCHEDULE_SYNTAX),
    notes: [linesOf(SCHEDULE_SYNTAX).join(', ')],
    run: async (typed, access) => (await import('./schedule.ts')).runSchedule(typed, access),
  },
};
