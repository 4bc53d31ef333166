import { readFileSync } from 'node:fs';
import { decodeText, toError } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../config/config.ts';

/** @param place the line that names the file, if there is one @throws ConfigError */
export function readJaasFile(file: string, place?: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (cause) {
    const setting = `${place === undefined ? '' : `${place}: `}-Djava.security.auth.login.config`;
    throw new ConfigError(`${setting}: ${file}: ${toError(cause).message}`, { cause });
  }
}
