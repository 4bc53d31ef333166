import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readProperties, toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../../config/config.ts';

/**
 * Apache ZooKeeper reads zoo.cfg as Latin-1, so the data of `dataDir=/srv/données` may lie in `/srv/donnÃ©es`. The server
 * must not start without it. An escape such as `\u00e9` means the same in both encodings, and so settles the question.
 * @param pathOf the folder that a value names
 * @throws ConfigError if the other spelling of a folder is in use
 */
export function requireOneSpelling(text: string, file: string, pathOf: (value: string) => string): void {
  const problems = ['dataDir', 'dataLogDir'].flatMap((key) => {
    const lineIn = (source: string) => readProperties(source).findLast((line) => line.key === key);
    const [own, inLatin1] = [lineIn(text), lineIn(Buffer.from(text).toString('latin1'))];
    if (own === undefined || inLatin1 === undefined) return [];
    const name = own.value.trim();
    // In Latin-1, `à` ends with a no-break space. Stored names have it or lack it, and only a slash keeps it in a value.
    const other = [inLatin1.value, inLatin1.value.trim(), own.value].find(
      (each) => each !== name && isUsed(pathOf(each)),
    );
    if (other === undefined) return [];
    return (
      `${file}:${own.line}: ${key}: this means ${pathOf(name)}, but there is ${isUsed(pathOf(name)) ? 'also ' : ''}data ` +
      `in ${pathOf(other)}, which is the same name read as Latin-1. Replace the line with one of these:\n` +
      `  to use that data:  ${key}=${toPropertyValue(other.replace(/\s$/, '$&/'))}\n` +
      `  to leave it out:   ${key}=${toPropertyValue(name)}`
    );
  });
  if (problems.length > 0) throw new ConfigError(problems.join('\n'));
}

/**
 * For a zoo.cfg in a code page, such as Windows-1251. Once it is saved as UTF-8, nothing shows how its folders were spelled.
 * @returns a line of advice for each folder whose name would change
 */
export const foldersToKeep = (bytes: Buffer): string[] =>
  (bytes.toString('latin1').match(/^[ \t]*data(Log)?Dir\b.*[\x80-\xff].*/gm) ?? []).map((line) => {
    const escaped = line.replace(/[\x80-\xff]/g, (character) => toPropertyValue(character)).trim();
    return `If the server has stored data, its folder has the name as read in Latin-1.\n  to use that data:  ${escaped}`;
  });

const isUsed = (folder: string): boolean => ['version-2', 'myid'].some((name) => existsSync(join(folder, name)));
