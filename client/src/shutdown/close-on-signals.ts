/**
 * Closes resources on a stop signal. Without this, other clients wait until the session times out.
 *
 * What must always hold: all calls share one listener, also those of another copy of this package. So the process ends
 * after the last close.
 */
import { printable } from 'zookeeper-protocol-ts/internal';
import { checkOptions, nameOfKind, optionNames } from '../checks/option-checks.ts';
import { internalsOf, isClient } from '../client-internals.ts';
import { toList } from '../drain/drain.ts';
import { isAskedToStop } from '../drain/work.ts';
import { SHUTDOWN_MS, type Workload } from '../drain/workload.ts';
import { hasCode, InvalidArgumentError, type ZooKeeperError } from '../errors/errors.ts';
import { describeFailure, readFailure } from '../errors/failure.ts';
import { printLine } from '../telemetry/logger.ts';
import { publishCaught } from '../telemetry/story-channels.ts';
import { checkMs } from '../zookeeper/arguments.ts';
import { followRequests, isHttpServer } from './http-server.ts';
import { onStopSignal } from './stop-signals.ts';

/**
 * A client, a recipe, an HTTP server, anything else with `close`, or a function.
 * @inline
 */
type Resource = { close(): unknown } | AsyncDisposable | (() => unknown);

/** @inline */
interface CloseOnSignalsOptions {
  /**
   * The deadline of the whole shutdown, counted from the signal: 25 s by default. Choose it below your platform's time
   * between SIGTERM and SIGKILL.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Every client closes its session after an uncaught error or `process.exit`, so that others take over at once. Pass
   * false if child processes go on with the work. The clients' sessions then outlast the process until their timeouts,
   * also in a folder or with a `crashFolder`. A client in a folder needs a `sessionTimeoutMs` for that. It can't be undone.
   */
  readonly closeAtExit?: boolean | undefined;
}

const OPTIONS = optionNames<keyof CloseOnSignalsOptions>({ timeoutMs: true, closeAtExit: 'flag' });

/** A resource with the terms of its call. */
interface Closer {
  /** @param leftMs the time until the deadline */
  close(leftMs: number): unknown;
  /** Undoes what the call has done to the resource. */
  forget?(): void;
  readonly name?: string;
  readonly timeoutMs?: number | undefined;
  /** That of a client. */
  readonly workload?: Workload | undefined;
}

/** All copies of this package share it. */
interface Shutdown {
  /** The resources of each call, oldest first. */
  readonly calls: Set<readonly Closer[]>;
  readonly stopListening: () => void;
}

const KEY = Symbol.for('zookeeper-client-ts.closeOnSignals');
// Only this file uses the key.
const shared = process as { [KEY]?: Shutdown | undefined };

/** After the deadline, each remaining resource has this long. */
const OVERDUE_MS = 250;
/** As the first warning of a drain. */
const SLOW_MS = 4000;

/**
 * Shuts the program down on SIGINT, SIGTERM, SIGHUP, and on SIGUSR2 unless the program listens to that. At once, the
 * clients among the resources stop taking work. The resources are then closed in reverse order, those of a later call
 * first. A client drains in its turn, and an HTTP server answers the requests that it has.
 * The last argument may hold options. An absent resource, such as `undefined` or `false`, is skipped.
 *
 * The signal then ends the process, unless the program listens to it too. A second signal, half a second or more later,
 * ends it at once. An earlier one is ignored, because `npm start` repeats each Ctrl-C. A listener that counts the
 * others, as that of signal-exit does, gets the signal again when everything is closed. If other code ends the process
 * earlier, one line on the standard error says what was cut off. Returns a function that undoes the call.
 *
 *     const client = await connect('zk1:2181');
 *     closeOnSignals(client, server);
 *
 * @throws InvalidArgumentError for an argument that can't be closed; FolderError if a `crashFolder` prevents `closeAtExit: false`
 */
export function closeOnSignals(
  ...resources: readonly (Resource | CloseOnSignalsOptions | undefined | null | false)[]
): () => void {
  const last = resources.at(-1);
  const options = areOptions(last) ? last : undefined;
  checkOptions('closeOnSignals(...resources, options)', options ?? {}, OPTIONS);
  const { timeoutMs, closeAtExit = true } = options ?? {};
  if (timeoutMs !== undefined) checkMs(timeoutMs, 'timeoutMs', { min: 0 });
  const given = options === undefined ? resources : resources.slice(0, -1);
  const closers: Closer[] = given.flatMap((resource, index) => (resource ? toCloser(resource, index) : []));
  if (timeoutMs !== undefined) closers.push({ close: () => undefined, timeoutMs });
  if (!closeAtExit) for (const each of given) if (isClient(each)) internalsOf(each).outlastProcess();
  shared[KEY] ??= listen();
  const { calls, stopListening } = shared[KEY];
  calls.add(closers);
  return () => {
    if (!calls.delete(closers)) return;
    for (const closer of closers) closer.forget?.();
    if (calls.size === 0) stopListening();
  };
}

function areOptions(value: unknown): value is CloseOnSignalsOptions {
  if (typeof value !== 'object' || value === null || 'close' in value) return false;
  // A promise or an instance may have no keys either, and is a mistake.
  const isEmpty = Reflect.ownKeys(value).length === 0 && isPlain(value);
  return isEmpty || [...OPTIONS].some((name) => name in value);
}

/** Also true for an object of another realm, as in Jest. */
const isPlain = (value: object): boolean => Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null;

function toCloser(resource: unknown, index: number): Closer {
  const argument = `argument ${index + 1} of closeOnSignals`;
  if (isClient(resource)) {
    const client = internalsOf(resource);
    const { workload } = client;
    if (client.isView) throw new InvalidArgumentError(argument, 'a view is closed with its client: pass that');
    // A drain that has ended at the deadline must not begin anew with the default of `close`.
    return { workload, close: (leftMs) => client.drainAndClose(workload.isDraining ? undefined : leftMs) };
  }
  if (isHttpServer(resource)) return { name: argument, ...followRequests(resource) };
  const closable = Object(resource);
  if (typeof closable.close === 'function') return { name: argument, close: () => closable.close() };
  if (typeof closable[Symbol.asyncDispose] === 'function')
    return { name: argument, close: () => closable[Symbol.asyncDispose]() };
  if (typeof resource === 'function') return { name: argument, close: () => resource() };
  const remedy = 'pass a function, or an object with close(). Options come last: timeoutMs and closeAtExit';
  throw new InvalidArgumentError(argument, `${nameOfKind(resource)} can't be closed: ${remedy}`);
}

function listen(): Shutdown {
  const calls = new Set<readonly Closer[]>();
  const forget = (): void => {
    if (shared[KEY]?.calls === calls) shared[KEY] = undefined;
  };
  /** In the shutdown: those that are not closed yet. The last one is closing. */
  let open: Closer[] | undefined;
  const stopListening = onStopSignal({
    stop() {
      forget();
      open = [...calls].flat();
      calls.clear();
      return shutDown(open);
    },
    onCutOff: (end) => reportCutOff(open ?? [...calls].flat(), end),
  });
  return {
    calls,
    stopListening() {
      forget();
      stopListening();
    },
  };
}

/** Removes each from the list when it is closed. */
async function shutDown(closers: Closer[]): Promise<void> {
  const [timeoutMs] = closers.flatMap((closer) => closer.timeoutMs ?? []).sort((a, b) => a - b);
  const endAt = performance.now() + (timeoutMs ?? SHUTDOWN_MS);
  const workloads = closers.flatMap(({ workload }) => workload ?? []);
  process.on('uncaughtExceptionMonitor', spareInterruption);
  for (const workload of workloads) workload.stopTaking(timeoutMs);
  for (const closer of closers.toReversed()) {
    // A drain logs what the shutdown waits for, but there may be none.
    const slow = setTimeout(() => {
      if (closer.workload || workloads.some(({ isDraining }) => isDraining)) return;
      printLine(`the shutdown still waits for ${closer.name ?? 'a resource'}`);
    }, SLOW_MS).unref();
    const servings = closer.workload ? [] : workloads.map((each) => each.serveResource(closer.name ?? 'a resource'));
    await close(closer, Math.max(endAt - performance.now(), 0) + OVERDUE_MS);
    clearTimeout(slow);
    for (const endServing of servings) endServing();
    closers.pop();
  }
  // The calls that the last close has ended reject in this turn.
  setImmediate(() => process.off('uncaughtExceptionMonitor', spareInterruption));
}

/** @param end the exit code, or the signal that the process sends itself */
function reportCutOff(open: readonly Closer[], end: number | string): void {
  const running = open.flatMap(({ workload }) => workload?.describeRunning() ?? []);
  const resources = open.flatMap(({ name }) => name ?? []).reverse();
  // The last resource may be the program's own way to exit.
  if (running.length === 0 && resources.length <= (end === 0 ? 1 : 0)) return;
  const how = typeof end === 'number' ? `exits with code ${end}` : `sends itself ${end}`;
  const line = `the process ${how} during its shutdown, which cuts off ${toList([...running, ...resources])}.`;
  // An uncaught error has the code 1, and Node prints it.
  const remedy = end === 1 ? '' : ' Let closeOnSignals end the process (in Next.js, set NEXT_MANUAL_SIG_HANDLE=true).';
  printLine(printable(line + remedy));
}

async function close(closer: Closer, leftMs: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const overdue = new Promise<void>((resolve) => {
    // A client keeps the deadline by itself, and its session must end.
    if (closer.workload === undefined) timer = setTimeout(resolve, Math.min(leftMs, 0x7fff_ffff));
  }).then(() => printLine(`the shutdown's time is up, and it waits no longer for ${closer.name ?? 'a resource'}`));
  try {
    await Promise.race([closer.close(leftMs), overdue]);
  } catch (error) {
    // The others are closed all the same.
    const line = `${closer.name ?? 'a resource'} could not be closed`;
    publishCaught(error, { line });
    const text = describeFailure(readFailure(error), { stack: true });
    printLine(printable(`${line}: ${text}`, { keeps: '\n\t' }));
  }
  clearTimeout(timer);
}

/**
 * Work may stop by throwing its signal's reason, and a wait rejects when its recipe or client is closed. If there is no
 * `catch` above it, that must not cut off all other work.
 */
function spareInterruption(error: unknown): void {
  if (isAskedToStop(error) || hasCode<ZooKeeperError>(error, 'CLIENT_CLOSED', 'RECIPE_STATE'))
    process.once('uncaughtException', () => undefined);
}
