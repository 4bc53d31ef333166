/** Paths of folders as people type them where no shell reads them: in a settings file, a variable or a program. */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join, resolve, sep } from 'node:path';

/**
 * Replaces a leading `~` with the home folder.
 * @param base where a relative path begins
 * @throws Error if a folder that is really called `~` has data there, or the user has no home folder
 */
export function withHome(path: string, base = '.'): string {
  if (path !== '~' && !path.startsWith('~/') && !path.startsWith(`~${sep}`)) return path;
  const [home, literal] = [homedir(), resolve(base, path)];
  if (!isAbsolute(home)) throw new Error(`${path} begins at the home folder, and there is none: write the whole path`);
  const meant = join(home, path.slice(1));
  if (!existsSync(join(literal, 'version-2'))) return meant;
  throw new Error(
    `${path} means ${meant}, but there is data in ${literal}. To use that data, write ./${path}. ` +
      'Or stop what uses it, and move it',
  );
}

const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/(^|[/\\])file:/i, '"file:"'],
  [/#(?![/\\])|\s(;|\/\/)/, 'a comment'],
  [/(^|[/\\])["'`“‘]|["'`”’]$/, 'quotes'],
  [/\$[\w{(]|%[a-z_]\w+%|\{\{/i, 'a variable'],
  [/(^|[/\\])~/, 'a ~'],
];

/**
 * {@link withHome}, for a folder that may be created. A mistaken name would give a new, empty folder in place of the data.
 * A folder that exists may have any name.
 * @throws Error
 */
export function toTypedPath(typed: string, base = '.'): string {
  const path = withHome(typed, base);
  if (mistakeIn(path) === undefined || existsSync(resolve(base, path))) return path;
  const mistake = mistakeIn(isAbsolute(path) ? missingPartOf(path) : path);
  if (mistake === undefined) return path;
  throw new Error(
    `${resolve(base, path)} does not exist, and would have ${mistake} in its name. Write only the path, such as ` +
      '/var/data or ~/data. If you mean that very name, create the folder first',
  );
}

const mistakeIn = (path: string): string | undefined => MISTAKES.find(([pattern]) => pattern.test(path))?.[1];

function missingPartOf(path: string): string {
  let found = path;
  while (!existsSync(found) && dirname(found) !== found) found = dirname(found);
  return path.slice(found.length);
}
