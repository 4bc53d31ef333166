/** Reads the arguments of `zkcli lock`. The flags are those of `flock`. */
import { CommandError } from '../commands/command-error.ts';
import { parseArguments } from '../commands/command-line.ts';
import { LOCK_USAGE } from './usage.ts';

export interface LockRequest {
  readonly path: string;
  readonly isShared: boolean;
  /** How long to wait for the holders. Infinity without `-n` and `-w`. */
  readonly waitMs: number;
  readonly conflictCode: number;
  /** The program and its arguments. Empty: hold until a signal. */
  readonly command: readonly string[];
}

/** @throws CommandError */
export function toRequest(typed: readonly string[]): LockRequest {
  // Without the `--`, a flag of the command could be taken for ours.
  const end = typed.includes('--') ? typed.indexOf('--') : typed.length;
  const { words, flags } = parseArguments(typed.slice(0, end), {
    n: 'switch',
    s: 'switch',
    // It asks for a proof of the lease, which every client gives.
    p: 'switch',
    w: 'value',
    E: 'value',
  });
  const [path] = words;
  const command = typed.slice(end + 1);
  if (path === undefined || words.length > 1) throw new CommandError(`lock ${LOCK_USAGE}`);
  // An empty variable in a script must not hold the lock for ever.
  if (end < typed.length && command.length === 0) throw new CommandError('a command is needed after --');
  const [seconds, code = '1'] = [flags.get('w'), flags.get('E')];
  if (seconds !== undefined && !/^(\d+\.?\d*|\.\d+)$/.test(seconds))
    throw new CommandError(`-w takes seconds, such as 10 or 0.5, not ${seconds}`);
  if (!/^\d+$/.test(code) || Number(code) > 255)
    throw new CommandError(`-E takes an exit code from 0 to 255, not ${code}`);
  const waitMs = flags.has('n') ? 0 : Number(seconds ?? Number.POSITIVE_INFINITY) * 1000;
  return { path, isShared: flags.has('s'), waitMs, conflictCode: Number(code), command };
}
