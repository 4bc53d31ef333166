import { setTimeout as sleep } from 'node:timers/promises';
import type { Millis } from '../../ports.ts';
import { versionFolder } from '../data-folders.ts';
import { whoUses } from '../lock/folder-lock.ts';
import { describeFolderUser, isOfThisNamespace, parseFolderUser } from '../lock/folder-user.ts';
import type { LocalPeer } from '../lock/local-socket.ts';
import { isServerOf, type PidFile } from '../lock/pid-file.ts';

/** The server of a configuration, while it runs. */
export interface RunningServer {
  /** For messages: `process 4711`. */
  readonly description: string;
  /** Undefined if `zkserver` must not stop the process: it embeds the server, or runs in another container. */
  readonly pid: number | undefined;
  /** A connection that closes when the server exits; undefined if the server has no lock socket. */
  readonly peer: LocalPeer | undefined;
}

/**
 * Finds the server by its folder lock. Apache ZooKeeper takes no lock. For it the pid file
 * counts, if that process was started with the same zoo.cfg.
 */
export async function findServer(
  zooCfg: string | undefined,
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
  if (pid === undefined || zooCfg === undefined || !isServerOf(pid, zooCfg)) return undefined;
  return { description: `process ${pid}`, pid, peer: undefined };
}

const AGAIN_MS: Millis = 20;

/** Polls until the condition holds or `ms` have passed. */
export async function isTrueWithin(ms: Millis, condition: () => boolean): Promise<boolean> {
  const deadline = performance.now() + ms;
  while (!condition()) {
    if (performance.now() > deadline) return false;
    await sleep(AGAIN_MS);
  }
  return true;
}
