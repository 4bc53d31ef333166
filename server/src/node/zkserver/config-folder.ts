import { accessSync, constants, existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { readProperties } from 'zookeeper-protocol-ts';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../../config/config.ts';
import type { FolderKey } from '../../config/zoo-cfg.ts';

/**
 * Resolves a non-ASCII folder name in a UTF-8 zoo.cfg. Apache ZooKeeper reads the file as ISO-8859-1, so it stores its
 * data in `/srv/donnÃ©es` instead of `/srv/données`. Earlier versions of this server used the name as written.
 */
export class FolderChoice {
  readonly #file: string;
  readonly #inLatin1: string;

  /** @param inLatin1 the file decoded as ISO-8859-1, if that gives a different text */
  constructor(file: string, inLatin1 = '') {
    this.#file = file;
    this.#inLatin1 = inLatin1;
  }

  /** @throws ConfigError if both folders hold data */
  choose(key: FolderKey, name: string): { readonly folder: string; readonly warning?: string } {
    const ofOriginal = readProperties(this.#inLatin1).findLast((line) => line.key === key)?.value ?? name;
    if (ofOriginal === name) return { folder: name };
    const remedy = `write it as ${toPropertyValue(name)}, which means the same in any encoding`;
    if (!isUsed(name)) {
      if (isUsed(ofOriginal) || canBeMade(ofOriginal)) {
        const warning = `${ofOriginal} is opened, as by Apache ZooKeeper, which reads ISO-8859-1; if ${name} is meant, ${remedy}`;
        return { folder: ofOriginal, warning };
      }
    } else if (isUsed(ofOriginal)) {
      const both = `both ${name} and ${ofOriginal} hold data; the name is in UTF-8, and Apache ZooKeeper reads ISO-8859-1`;
      throw new ConfigError(
        `${this.#file}: ${key}: ${both}: ${toPropertyValue(name)} or ${toPropertyValue(ofOriginal)} says which`,
      );
    }
    return { folder: name, warning: `Apache ZooKeeper reads ISO-8859-1, and would open ${ofOriginal}: ${remedy}` };
  }
}

/** Whether the folder holds server data or a `myid` file. */
const isUsed = (folder: string): boolean => ['version-2', 'myid'].some((name) => existsSync(join(folder, name)));

function canBeMade(folder: string): boolean {
  let existing = resolve(folder);
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    accessSync(existing, constants.W_OK);
    return true;
  } catch {
    // The folder is read-only or belongs to another user.
    return false;
  }
}
