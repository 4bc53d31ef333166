import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { DATA_FILE_MODE } from 'zookeeper-protocol-ts/folder/internal';
import { decodeText, isMisread, NOT_UTF8, toError } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../../config/config.ts';
import type { IdSources } from '../../config/own-id.ts';

export const myidFileIn = (dataDir: string): string => join(dataDir, 'myid');

/** What this machine knows of a member's id. @throws ConfigError */
export function idSourcesOf(dataDir: string): IdSources {
  const myidFile = myidFileIn(dataDir);
  return { myidFile, myid: readMyid(myidFile), variable: process.env.ZOO_MY_ID?.trim(), hostName: ownHostName() };
}

/** Only the first line counts. */
function readMyid(file: string): string | undefined {
  try {
    const [line = ''] = decodeText(readFileSync(file)).split(/[\r\n]/);
    if (isMisread(line)) throw new Error(NOT_UTF8);
    return line;
  } catch (cause) {
    if (Reflect.get(Object(cause), 'code') === 'ENOENT') return undefined;
    throw new ConfigError(`${file}: ${toError(cause).message}`, { cause });
  }
}

function ownHostName(): string | undefined {
  try {
    return hostname();
  } catch {
    // A sandbox may refuse the name.
    return undefined;
  }
}

/**
 * Marks the folder as this member's, unless it has a `myid`. Apache ZooKeeper needs the file, and it reveals a volume
 * that is mounted into the wrong container.
 * @returns a warning if the file can't be written
 */
export function keepMyid(dataDir: string, id: number): string | undefined {
  const file = myidFileIn(dataDir);
  if (existsSync(file)) return undefined;
  try {
    // An empty file, left by a power loss, would stop the next start.
    writeFileSync(`${file}.tmp`, `${id}\n`, { mode: DATA_FILE_MODE, flush: true });
    renameSync(`${file}.tmp`, file);
    return undefined;
  } catch (error) {
    return `${file} can't be written, so another member could start on this folder: ${toError(error).message}`;
  }
}
