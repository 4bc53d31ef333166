/** Leaves out the internal entry point and the deprecated names. TypeDoc doesn't read the comment of an export. */
import { readFileSync } from 'node:fs';
import { Converter, ReflectionKind } from 'typedoc';

const entries = readFileSync(new URL('../../entry/public-names.txt', import.meta.url), 'utf8').split(/^(?=\S)/m);

const deprecatedIn = (packageName) =>
  entries
    .filter((entry) => entry.split(/[/\n]/, 1)[0] === packageName)
    .flatMap((entry) => [...entry.matchAll(/^ {2}(\S+).*\(deprecated\)$/gm)].map(([, name]) => name));

export function load(application) {
  const remove = ({ project }) => {
    const names = new Set(deprecatedIn(project.packageName));
    const modules = project.getChildrenByKind(ReflectionKind.Module);
    const exported = modules.flatMap(({ children = [] }) => children);
    for (const reflection of exported.filter(({ name }) => names.has(name))) {
      // A former name may have the declaration, and today's name only a reference to it.
      const alias = exported.find((each) => !names.has(each.name) && each.tryGetTargetReflection?.() === reflection);
      if (alias !== undefined) reflection.name = alias.name;
      project.removeReflection(alias ?? reflection);
    }
    for (const module of modules) if (module.name === 'internal') project.removeReflection(module);
  };
  // The low priority lets TypeDoc find the package's name first.
  application.converter.on(Converter.EVENT_RESOLVE_BEGIN, remove, -100);
}
