import { fstatSync, realpathSync, type Stats, statSync } from 'node:fs';
import { isAbsolute, join, resolve } from 'node:path';
import { codeOf } from 'zookeeper-protocol-ts/internal';

/** Tells whether a path still leads to the file or folder that it led to at first. */
export class WatchedPath {
  readonly #path: string;
  /** Stays right if the process changes its working folder. */
  readonly #absolute: string;
  /** By the path, because on Windows a descriptor may give other numbers. */
  readonly #first: Found;

  constructor(path: string) {
    this.#path = path;
    this.#absolute = resolve(path);
    this.#first = lookAt(() => path);
  }

  /** @param descriptor keeps the system from reusing its numbers. Without one, only a missing path counts */
  isGone(descriptor: number | undefined): boolean {
    if (!this.#differs(() => this.#absolute, descriptor)) return false;
    // The working folder may have been renamed. A relative path won't do, because it doesn't see a mount over that folder.
    return isAbsolute(this.#path) || this.#differs(() => join(realpathSync.native('.'), this.#path), descriptor);
  }

  #differs(path: () => string, descriptor: number | undefined): boolean {
    const now = lookAt(path);
    if (typeof now === 'string' || typeof this.#first === 'string' || descriptor === undefined)
      return now === 'missing';
    // Some file systems give an open file a new number.
    return !isSame(now, this.#first) && !isSame(now, fstatSync(descriptor));
  }
}

type Found = Stats | 'missing' | 'unknown';

/** A refusal, such as a lost permission, doesn't show that anything is gone. The next use of the path reports it. */
function lookAt(path: () => string): Found {
  try {
    return statSync(path());
  } catch (error) {
    return /^(ENOENT|ENOTDIR)$/.test(String(codeOf(error))) ? 'missing' : 'unknown';
  }
}

const isSame = (one: Stats, other: Stats): boolean => one.ino === other.ino && one.dev === other.dev;
