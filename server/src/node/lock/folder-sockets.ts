import { accessSync, constants, readdirSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { withShortPath } from 'zookeeper-protocol-ts/folder/internal';
import { newFolderUserName } from './folder-user.ts';
import { connectLocally, type LocalPeer, listenLocally } from './local-socket.ts';

/** The socket that announces this process to other users of a folder. */
export interface ShownSocket {
  readonly name: string;
  /** Removes it. May be called twice. */
  release(): Promise<void>;
}

/** The socket of another process that uses the folder. */
export interface OtherSocket {
  readonly name: string;
  readonly peer: LocalPeer;
}

const PREFIX = 'in-use.';
/** The suffix of a socket that isn't listening yet. */
const UNNAMED = '.new';
/** A socket that still has that suffix after this time is stale. */
const UNNAMED_MS_MAX = 60_000;

/**
 * The lock sockets of the processes that use a folder.
 *
 * Invariant: a socket gets its final name only after it listens, and names are never reused. A socket that refuses
 * connections therefore belongs to a dead process, and is safe to remove.
 */
export class FolderSockets {
  /**
   * Where sockets go, best place first. The parent is preferred, because some programs read every file in the folder. A
   * folder that is a mount point comes first, because two containers may share only that volume.
   */
  readonly #places: readonly string[];
  /** Names of dead processes that were found here. */
  readonly removed: string[] = [];

  constructor(folder: string) {
    const real = realpathSync(folder);
    const above = dirname(real);
    const places = statSync(above).dev === statSync(real).dev ? [above, real] : [real, above];
    this.#places = places.filter(isReadable);
  }

  /**
   * Creates a socket for this process.
   * @throws Error with a system code if that fails everywhere
   */
  async show(): Promise<ShownSocket> {
    let refusal: unknown;
    for (const place of this.#places) {
      try {
        return await showIn(place);
      } catch (error) {
        refusal ??= error;
      }
    }
    throw refusal;
  }

  /** Returns the live socket with the earliest name, and removes the dead sockets that it meets. */
  async earliest(except?: string): Promise<OtherSocket | undefined> {
    let earliest: OtherSocket | undefined;
    for (const place of this.#places) {
      const found = await earliestIn(place, except, this.removed);
      if (found === undefined) continue;
      const [first, second] =
        earliest === undefined || found.name < earliest.name ? [found, earliest] : [earliest, found];
      second?.peer.close();
      earliest = first;
    }
    return earliest;
  }
}

/** A process must not put its socket in a folder where it can't see the others. */
function isReadable(place: string): boolean {
  try {
    accessSync(place, constants.R_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

async function showIn(place: string): Promise<ShownSocket> {
  const name = `${PREFIX}${newFolderUserName()}`;
  const path = join(place, name);
  const unnamed = `${name}${UNNAMED}`;
  const listener = await withShortPath(place, unnamed, (address) => listenLocally(address, name));
  try {
    renameSync(join(place, unnamed), path);
  } catch (error) {
    await listener.close();
    throw error;
  }
  return {
    name,
    release: () => {
      remove(path);
      return listener.close();
    },
  };
}

async function earliestIn(
  place: string,
  except: string | undefined,
  removed: string[],
): Promise<OtherSocket | undefined> {
  for (const name of readdirSync(place).sort()) {
    if (!name.startsWith(PREFIX) || name === except) continue;
    const path = join(place, name);
    if (name.endsWith(UNNAMED)) {
      if (isOld(path)) remove(path);
      continue;
    }
    const peer = await withShortPath(place, name, connectLocally);
    if (peer !== undefined) return { name, peer };
    remove(path);
    removed.push(name);
  }
  return undefined;
}

function isOld(path: string): boolean {
  const madeAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  return madeAt !== undefined && madeAt < Date.now() - UNNAMED_MS_MAX;
}

function remove(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // This user may not write the folder. A dead socket blocks nobody.
  }
}
