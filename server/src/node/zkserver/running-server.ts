import { setTimeout as sleep } from 'node:timers/promises';
import type { Millis } from '../../ports.ts';
import { versionFolder } from '../data-folders.ts';
import { whoUses } from '../folder-lock.ts';
import { describeFolderUser, isOfThisNamespace, parseFolderUser } from '../folder-user.ts';
import type { LocalPeer } from '../local-socket.ts';
import { isServerOf, type PidFile } from '../pid-file.ts';

/** The server of a zoo.cfg, while it runs. */
export interface RunningServer {
  /** For messages: `process 4711`. */
  readonly description: string;
  /** Undefined if it is not for `zkserver` to end: a program that contains the server, or a process of another container. */
  readonly pid: number | undefined;
  /** The connection to it, which its end closes; undefined if it has no socket in its data folder. */
  readonly peer: LocalPeer | undefined;
}

/**
 * Finds it by its data folder. Earlier versions and Apache ZooKeeper's own server don't show themselves there: they are known by the pid
 * file, if that process was started with the same zoo.cfg.
 */
export async function findServer(
  zooCfg: string,
  { dataDir, pidFile }: { readonly dataDir: string; readonly pidFile: PidFile },
): Promise<RunningServer | undefined> {
  const found = await whoUses(versionFolder(dataDir));
  if (found !== undefined) {
    const user = parseFolderUser(found.name);
    const canBeEnded = user?.isZkserver === true && isOfThisNamespace(user);
    return {
      description: describeFolderUser(user),
      pid: canBeEnded ? user.pid : undefined,
      peer: found.peer,
    };
  }
  const pid = pidFile.read();
  if (pid === undefined || !isServerOf(pid, zooCfg)) return undefined;
  return { description: `process ${pid}`, pid, peer: undefined };
}

const AGAIN_MS: Millis = 20;

/** Looks again and again. */
export async function isTrueWithin(ms: Millis, condition: () => boolean): Promise<boolean> {
  const deadline = performance.now() + ms;
  while (!condition()) {
    if (performance.now() > deadline) return false;
    await sleep(AGAIN_MS);
  }
  return true;
}
