/**
 * `zkcli lock`: runs a command under a lock.
 *
 * What must always hold: no process of the command runs when the lock passes on. So the client is closed only after all
 * have ended, and they are ended before its session can expire. The command runs only once the guard has a deadline.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { messageOf } from 'zookeeper-console-ts/internal';
import type { Ownership } from 'zookeeper-recipes-ts';
import type { ProgramAccess } from '../commands/command.ts';
import { CommandError, ExitCode } from '../commands/command-error.ts';
import { GatedCommand } from './gated-command.ts';
import { Guard } from './guard.ts';
import { Deadlines } from './lock-deadlines.ts';
import { type LockRequest, toRequest } from './lock-request.ts';
import { Signals } from './lock-signals.ts';
import { closeClient } from './own-client.ts';
import { reachServers, takeLock } from './take-lock.ts';

/** As `timeout` and `env` have them. The 1 of the other commands would look like a lock that is taken. */
const OWN_FAILURE = 125;
const CANNOT_RUN = 126;

interface Holding {
  readonly request: LockRequest;
  readonly client: CuratorFramework;
  readonly held: Ownership;
  readonly signals: Signals;
  readonly access: ProgramAccess;
}

/** @returns the exit code */
export async function runLock(words: readonly string[], access: ProgramAccess): Promise<number> {
  let request: LockRequest;
  try {
    request = toRequest(words);
    if (process.platform === 'win32')
      throw new CommandError(
        'lock needs process groups and signals, which Windows lacks: run it in WSL or a container',
      );
  } catch (error) {
    access.report(error);
    return ExitCode.BAD_INVOCATION;
  }
  using signals = new Signals();
  const wait = { until: performance.now() + request.waitMs, signal: signals.interrupted };
  let client: CuratorFramework | undefined;
  try {
    client = await reachServers(access, wait);
    client.on('error', (error) => access.report(new CommandError(messageOf(error), { code: Object(error).code })));
    const held = await takeLock(client, request, wait);
    if (held === undefined) return request.conflictCode;
    signals.refuseToSuspend(() =>
      access.report(new CommandError(`zkcli is not suspended while it holds ${request.path}`)),
    );
    const holding = { request, client, held, signals, access };
    return await (request.command.length === 0 ? holdUntilSignal(holding) : runCommand(holding));
  } catch (error) {
    if (signals.exitCode !== undefined) return signals.exitCode;
    access.report(error);
    return OWN_FAILURE;
  } finally {
    // The end of the session releases the lock.
    if (client !== undefined) await closeClient(client);
  }
}

async function holdUntilSignal({ request: { path }, client, held, signals, access }: Holding): Promise<never> {
  const token = String(held.token);
  void access.answer({ out: [token], json: { path, token } });
  const deadlines = new Deadlines(client, held);
  for (;;) {
    const { danger } = deadlines.read();
    if (danger !== undefined)
      throw new CommandError(`the lock ${path} is given up: ${danger}`, { code: 'OWNERSHIP_LOST', path });
    await pause(deadlines.intervalMs, undefined, { signal: signals.interrupted });
  }
}

async function runCommand({ request: { path, command }, client, held, signals, access }: Holding): Promise<number> {
  const unguarded = new CommandError('the guard process has ended: if zkcli is killed now, the command runs on');
  await using guard = await Guard.start(() => access.report(unguarded)).catch((error: unknown) => {
    throw new CommandError(`the process that guards the command can't be started: ${messageOf(error)}`);
  });
  signals.interrupted.throwIfAborted();
  const deadlines = new Deadlines(client, held);
  const env = { ...process.env, ZK_LOCK_PATH: path, ZK_LOCK_TOKEN: String(held.token) };
  let gated: GatedCommand;
  try {
    gated = await GatedCommand.prepare(command, env);
  } catch (error) {
    const isMissing = command[0] === '' || Object(error).code === 'ENOENT';
    access.report(
      new CommandError(`${command[0]}: ${isMissing ? 'command not found' : `can't be run: ${messageOf(error)}`}`),
    );
    return isMissing ? ExitCode.COMMAND_NOT_FOUND : CANNOT_RUN;
  }
  signals.passTo(gated);
  const onDanger = (danger: string) =>
    access.report(
      new CommandError(`the lock ${path} is given up, and the command is ended: ${danger}`, {
        code: 'OWNERSHIP_LOST',
        path,
      }),
    );
  const wasCutShort = await supervise(gated, { deadlines, guard, onDanger });
  // A command that ends in good order at SIGTERM has still not done its work.
  return (await gated.exitCode) || (wasCutShort ? OWN_FAILURE : ExitCode.OK);
}

interface Supervision {
  readonly deadlines: Deadlines;
  readonly guard: Guard;
  readonly onDanger: (danger: string) => void;
}

/** Resolves when all processes have ended: to true if they had to be ended. */
async function supervise(command: GatedCommand, { deadlines, guard, onDanger }: Supervision): Promise<boolean> {
  const { session } = command;
  let wake = (): void => undefined;
  void command.exitCode.then(() => wake());
  let [isInDanger, wasCutShort] = [false, false];
  while (!command.hasExited || session.isRunning()) {
    const { danger, killInMs } = deadlines.read();
    // First, because a full pipe can block this process when it reports.
    guard.killAfter(session, killInMs);
    if (danger === undefined) command.run();
    const news = isInDanger ? undefined : danger;
    if (news !== undefined) [isInDanger, wasCutShort] = [true, session.isRunning()];
    if (killInMs <= 0) session.signal('SIGKILL');
    else if (news !== undefined) session.signal('SIGTERM');
    if (news !== undefined) onDanger(news);
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, killInMs > 0 ? Math.min(killInMs, deadlines.intervalMs) : deadlines.intervalMs);
      wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
  // The guard may have killed the command while this process was stopped, and the exit may be the first that it learns.
  const { danger, killInMs } = deadlines.read();
  if (!isInDanger && danger !== undefined && killInMs <= 0) onDanger(danger);
  return wasCutShort;
}
