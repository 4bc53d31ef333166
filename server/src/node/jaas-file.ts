import { readFileSync } from 'node:fs';
import { decodeConfig, toError } from 'zookeeper-protocol-ts';
import { ConfigError } from '../config/config.ts';

/** @throws ConfigError */
export function readJaasFile(file: string): string {
  try {
    return decodeConfig(readFileSync(file)).text;
  } catch (cause) {
    throw new ConfigError(`-Djava.security.auth.login.config: ${file}: ${toError(cause).message}`, { cause });
  }
}
