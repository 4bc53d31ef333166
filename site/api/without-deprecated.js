/** Leaves the deprecated names out of the reference. TypeDoc doesn't read the comment of an export. */
import { readFileSync } from 'node:fs';
import { ReflectionKind } from 'typedoc';

/** The lines of each entry point: its names, and `* of OTHER` for all names of another one. */
const entries = new Map(
  readFileSync(new URL('../../package/public-names.txt', import.meta.url), 'utf8')
    .split(/^(?=\S)/m)
    .map((entry) => entry.split(/\n */))
    .map(([name, ...lines]) => [name, lines]),
);

const deprecatedIn = (entry) =>
  entries.get(entry).flatMap((line) => {
    if (line.startsWith('* of ')) return deprecatedIn(line.slice('* of '.length));
    return line.endsWith('(deprecated)') ? line.split(' ', 1) : [];
  });

export function removeDeprecated(project) {
  const exported = project.getChildrenByKind(ReflectionKind.Module).flatMap(({ children = [] }) => children);
  const deprecated = new Set(exported.filter(({ name, parent }) => deprecatedIn(parent.name).includes(name)));
  for (const reflection of deprecated) {
    // A former name may have the declaration, and today's name only a reference to it.
    const alias = exported.find((each) => !deprecated.has(each) && each.tryGetTargetReflection?.() === reflection);
    if (alias !== undefined) reflection.name = alias.name;
    project.removeReflection(alias ?? reflection);
  }
}
