import { readFileSync } from 'node:fs';
import { problemOfPath } from '../fields.ts';
import { messageOf } from '../wording.ts';

/** A flag, an option or an environment variable is wrong. The message names it. */
export class SettingError extends Error {
  override readonly name = 'SettingError';
  readonly code = 'CONSOLE_SETTING';
}

export function readSettingFile(setting: string, file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    throw new SettingError(`${setting}: ${messageOf(error)}`, { cause: error });
  }
}

/** There is no flag for the password itself, because every user of a machine can read command lines. */
export function readPassword(env: NodeJS.ProcessEnv, file = env.ZKCONSOLE_PASSWORD_FILE): string | undefined {
  const password =
    file === undefined
      ? env.ZKCONSOLE_PASSWORD
      : readSettingFile('the password file', file).replace(/^\uFEFF|[\r\n]+$/g, '');
  return checkPassword(file ?? 'ZKCONSOLE_PASSWORD', password);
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
