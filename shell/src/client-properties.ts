/** The Java client's properties: `-Dname=value` in `CLIENT_JVMFLAGS` and `JVMFLAGS`, and the file of `-client-configuration`, which wins. */
import { readFileSync } from 'node:fs';
import {
  decodeText,
  linesWithLoneBackslash,
  PropertySyntaxError,
  propertiesOfJvmFlags,
  readProperties,
  toError,
} from 'zookeeper-protocol-ts/internal';
import { CommandError } from './commands/command-error.ts';

export class ClientProperties {
  readonly values: Map<string, string>;
  /** `file:line` of each property that the file sets. */
  readonly places = new Map<string, string>();
  /** The properties that the file writes like a path of Windows, and that have lost a backslash. */
  readonly withLoneBackslash = new Set<string>();

  /** @throws CommandError */
  constructor(file: string | undefined, env: NodeJS.ProcessEnv) {
    this.values = new Map(propertiesOfJvmFlags(`${env.CLIENT_JVMFLAGS ?? ''} ${env.JVMFLAGS ?? ''}`));
    if (file === undefined) return;
    try {
      const text = readText('-client-configuration', file);
      const lone = linesWithLoneBackslash(text);
      for (const { key, value, line } of readProperties(text)) {
        this.values.set(key, value);
        this.places.set(key, `${file}:${line}`);
        if (lone.has(line)) this.withLoneBackslash.add(key);
        else this.withLoneBackslash.delete(key);
      }
    } catch (error) {
      throw error instanceof PropertySyntaxError ? new CommandError(`${file}:${error.line}: ${error.message}`) : error;
    }
  }

  /** An empty value counts as unset. */
  text(key: string): string | undefined {
    return this.values.get(key) || undefined;
  }

  /** Java reads a misspelled `true` as false, which would turn a protection off. */
  flag(key: string): boolean | undefined {
    const value = this.text(key)?.toLowerCase();
    if (value === undefined) return undefined;
    if (value !== 'true' && value !== 'false') throw this.refusal(key, 'must be true or false');
    return value === 'true';
  }

  /** Names the key and its place. The value may be a secret. */
  describe(key: string): string {
    return this.places.has(key) ? `${this.places.get(key)}: ${key}` : `-D${key}`;
  }

  refusal(key: string, problem: string): CommandError {
    return new CommandError(`${this.describe(key)} ${problem}`);
  }
}

/** @throws CommandError */
export function readText(setting: string, file: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (error) {
    throw new CommandError(`${setting}: ${file}: ${toError(error).message}`);
  }
}
