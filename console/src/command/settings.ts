import { readFileSync } from 'node:fs';
import { decodeText, isMisread, NOT_UTF8 } from 'zookeeper-client-ts/internal';
import { problemOfPath } from '../fields.ts';
import { messageOf } from '../wording.ts';

/** A flag, an option or an environment variable is wrong. The message names it. */
export class SettingError extends Error {
  override readonly name = 'SettingError';
  readonly code = 'CONSOLE_SETTING';
}

function readSettingFile(setting: string, file: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (error) {
    throw new SettingError(`${setting}: ${messageOf(error)}`, { cause: error });
  }
}

/** The text around the blocks is a comment, and may hold any bytes. */
export function readPemFile(setting: string, file: string): string {
  const text = readSettingFile(setting, file);
  if (isMisread(text) && !text.includes('-----BEGIN ')) throw new SettingError(`${setting}: ${file}: ${NOT_UTF8}`);
  return text;
}

/** There is no flag for the password itself, because every user of a machine can read command lines. */
export function readPassword(env: NodeJS.ProcessEnv, file = env.ZKCONSOLE_PASSWORD_FILE): string | undefined {
  if (file === undefined) return checkPassword('ZKCONSOLE_PASSWORD', env.ZKCONSOLE_PASSWORD);
  const text = readSettingFile('the password file', file);
  if (isMisread(text)) throw new SettingError(`${file}: ${NOT_UTF8}`);
  return checkPassword(file, text.replace(/[\r\n]+$/, ''));
}

export function checkPassword(setting: string, password: string | undefined): string | undefined {
  if (password?.trim() !== '') return password;
  throw new SettingError(`${setting}: the password is empty. Set one, or remove the setting to get a token`);
}

export function checkRoots(setting: string, roots: readonly string[]): string[] {
  return roots.map((given) => {
    const root = given.replace(/(?<=.)\/$/, '');
    const problem = problemOfPath(root);
    if (problem !== undefined) throw new SettingError(`${setting}: ${problem}`);
    return root;
  });
}
