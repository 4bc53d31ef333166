/** How the framework's option `crashFolder` reaches each of its sessions. */
import { resolve } from 'node:path';

/** The key of an option of `ZooKeeper` that only `CuratorFramework` sets. */
export const CRASH_FOLDER: unique symbol = Symbol('crashFolder');

export interface CrashOption {
  /** Absolute, so that later sessions keep the folder after `process.chdir`. */
  readonly path: string;
  /** The time that the program gives a connection. */
  readonly connectMs: number;
}

export function toCrashOption(folder: string, connectMs: number): CrashOption {
  try {
    return { path: resolve(folder), connectMs };
  } catch {
    // The working directory was deleted. Each session warns of that.
    return { path: folder, connectMs };
  }
}
