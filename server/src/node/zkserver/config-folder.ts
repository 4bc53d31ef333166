import { accessSync, constants, existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ConfigError } from '../../config/config.ts';
import { readProperties } from '../../config/properties-file.ts';
import type { FolderKey } from '../../config/zoo-cfg.ts';

/**
 * Which folder a zoo.cfg means by a name outside of ASCII that is written in UTF-8. The original reads it as ISO-8859-1, and opens
 * `/srv/donnÃ©es` for `/srv/données`. So that is where its data is; earlier versions of this server have theirs in the other folder.
 */
export class FolderChoice {
  readonly #file: string;
  readonly #inLatin1: string;

  /** @param inLatin1 the file as the original reads it, where that is not what it says */
  constructor(file: string, inLatin1 = '') {
    this.#file = file;
    this.#inLatin1 = inLatin1;
  }

  /** @throws ConfigError if both folders hold data */
  choose(key: FolderKey, name: string): { readonly folder: string; readonly warning?: string } {
    const ofOriginal = readProperties(this.#inLatin1).findLast((line) => line.key === key)?.value ?? name;
    if (ofOriginal === name) return { folder: name };
    const remedy = `write it as ${escaped(name)}, which means the same in any encoding`;
    if (!isUsed(name)) {
      if (isUsed(ofOriginal) || canBeMade(ofOriginal)) {
        const warning = `${ofOriginal} is opened, as by the original, which reads ISO-8859-1; if ${name} is meant, ${remedy}`;
        return { folder: ofOriginal, warning };
      }
    } else if (isUsed(ofOriginal)) {
      const both = `both ${name} and ${ofOriginal} hold data; the name is in UTF-8, and the original reads ISO-8859-1`;
      throw new ConfigError(`${this.#file}: ${key}: ${both}: ${escaped(name)} or ${escaped(ofOriginal)} says which`);
    }
    return { folder: name, warning: `the original reads ISO-8859-1, and would open ${ofOriginal}: ${remedy}` };
  }
}

/** A server has written there, or is to run there as a member of an ensemble. */
const isUsed = (folder: string): boolean => ['version-2', 'myid'].some((name) => existsSync(join(folder, name)));

function canBeMade(folder: string): boolean {
  let existing = resolve(folder);
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    accessSync(existing, constants.W_OK);
    return true;
  } catch {
    // Read-only, or somebody else's.
    return false;
  }
}

/** As Java's properties files write it. */
const escaped = (name: string): string =>
  name.replace(/[\\]/g, '\\\\').replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
