/** Which folders this thread may host. The client has no server, so `curator-ts/embedded` supplies what starts one. */

/**
 * Called again and again while nobody serves the folder. It resolves at once: the host may still be starting.
 * @throws FolderError; any other error if only this process can't host
 */
export type HostStarter = (folder: string) => Promise<void>;

export const ANY_FOLDER = '*';

/** Shared between all copies of this package. */
const KEY = Symbol.for('curator-ts.host-starters');
const shared = process as { [KEY]?: Map<string, HostStarter> };

/** @param folder an absolute path, or {@link ANY_FOLDER} */
export function allowHosting(folder: string, starter: HostStarter): void {
  shared[KEY] ??= new Map();
  shared[KEY].set(folder, starter);
}

export const starterOf = (folder: string): HostStarter | undefined =>
  shared[KEY]?.get(folder) ?? shared[KEY]?.get(ANY_FOLDER);
