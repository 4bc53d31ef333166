/** Starts the thread that hosts a folder, in the one process that gets the turn. */
import { chmodSync, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { Worker } from 'node:worker_threads';
import { debugLogger, toFolderError, toOwnerError } from 'zookeeper-client-ts/internal';
import { RunFolder } from 'zookeeper-protocol-ts/folder/internal';
import { PROGRAM } from './program.ts';
import { whyShared } from './shared-folder.ts';
import type { Report } from './thread.ts';
import { type Turn, takeTurn } from './turn.ts';

/** How long a failure answers for the next attempts. Each new thread reads all data. */
const FAILURE_MS = 2000;
/** V8 would let a busy server's short-lived objects take 48 MB. */
const YOUNG_GENERATION_MB = 4;

/** Taken when this file is loaded, so that a test's fake timers don't keep a failure for ever. */
const monotonicMs: () => number = performance.now.bind(performance);
const logger = debugLogger('zookeeper:folder', []);

/** The folders for which this process is taking the turn, or has a thread. */
const hosted = new Set<string>();
const failures = new Map<string, { readonly error: Error; readonly until: number }>();

/** See `HostStarter`. */
export async function startHost(folder: string): Promise<void> {
  const failure = failures.get(folder);
  if (failure !== undefined && monotonicMs() < failure.until) throw failure.error;
  failures.delete(folder);
  if (hosted.has(folder)) return;
  const run = new RunFolder(folder);
  requireOwner(folder, run);
  hosted.add(folder);
  let turn: Turn | undefined;
  try {
    prepare(folder, run);
    turn = await takeTurn(run);
    // The process that had the turn may have become the host meanwhile.
    if (turn !== undefined && (await run.stateOf('server')) === 'closed') return startThread(folder, run, turn);
  } catch (error) {
    noteFailure(folder, error);
  }
  turn?.release();
  hosted.delete(folder);
}

function noteFailure(folder: string, error: unknown): void {
  failures.set(folder, { error: toFolderError(folder, error), until: monotonicMs() + FAILURE_MS });
}

/** Another user would leave files that the owner can't write. Root gets no `FolderError`, for it may wait for a host. */
function requireOwner(folder: string, run: RunFolder): void {
  const user = process.geteuid?.();
  // An unused folder, such as a new volume, often belongs to root and is open to its future user.
  const owner = ownerOf(run.path) ?? ownerOf(join(folder, 'version-2')) ?? (user === 0 ? ownerOf(folder) : undefined);
  if (user === undefined || owner === undefined || owner === user) return;
  if (user !== 0) throw toOwnerError(folder, owner);
  throw new Error(`no process hosts this folder, and only the user ${owner} may. Run this process as that user`);
}

function ownerOf(path: string): number | undefined {
  try {
    return statSync(path).uid;
  } catch {
    // It is missing, or the next step says what is wrong.
    return undefined;
  }
}

function prepare(folder: string, run: RunFolder): void {
  // A member whose folder has been served alone can't rejoin its ensemble.
  if (existsSync(join(folder, 'myid'))) {
    const remedy = 'Connect to its servers, or copy version-2 into an empty folder';
    throw toFolderError(folder, `it has a file myid, so it belongs to a member of an ensemble. ${remedy}`);
  }
  mkdirSync(dirname(folder), { recursive: true });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const reason = whyShared(folder);
  if (reason !== undefined) {
    const remedy = 'Take a folder on a local disk, or run zkserver';
    throw toFolderError(folder, `other machines may share it, and two would then host it: ${reason}. ${remedy}`);
  }
  mkdirSync(run.path, { recursive: true, mode: 0o700 });
  // A copy of the folder may have another mode.
  if (process.platform !== 'win32' && (statSync(run.path).mode & 0o077) !== 0) chmodSync(run.path, 0o700);
}

function startThread(folder: string, run: RunFolder, turn: Turn): void {
  // Without the program's flags, it loads none of their modules. Its own streams leave those of the process as they are.
  const thread = new Worker(PROGRAM, {
    ...{ eval: true, workerData: folder, execArgv: [], env: {}, stdout: true, stderr: true },
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
  });
  nameHost(run);
  thread
    .on('message', (report: Report) => {
      if (report === 'idle') return thread.postMessage(null);
      if (report !== 'serving') return logger.info(`${folder}: ${report.line}`);
      // Another process may have had a turn too.
      nameHost(run);
      turn.onServing();
    })
    .on('error', (error) => noteFailure(folder, error))
    .on('exit', () => {
      turn.release();
      hosted.delete(folder);
    })
    .unref();
}

function nameHost(run: RunFolder): void {
  try {
    writeFileSync(run.pathOf('host'), `process ${process.pid} on ${hostname()}`);
  } catch {
    // It serves only messages.
  }
}
