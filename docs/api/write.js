/**
 * `npm run docs` writes the API reference from the sources' comments, with a folder for each entry point of `curator-ts`.
 * With `--check` it changes nothing, and exits with 1 if the committed pages differ.
 */
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Application, Converter, ReflectionKind } from 'typedoc';
import { entryPointsOf, PARTS } from '../../package/manifests.js';
import { removeDeprecated } from './without-deprecated.js';

const root = fileURLToPath(new URL('../..', import.meta.url));
const COMMITTED = join(root, 'docs/reference/api');

const entryPoints = entryPointsOf('package');
/** Package names lead to the sources, because declarations lack the parameters' defaults. */
const paths = Object.fromEntries(PARTS.flatMap(entryPointsOf).map(({ name, source }) => [name, [join(root, source)]]));

async function writeTo(out) {
  const application = await Application.bootstrapWithPlugins({
    name: 'API reference',
    entryPoints: entryPoints.map(({ source }) => join(root, source)),
    compilerOptions: { paths },
    tsconfig: join(root, 'docs/api/tsconfig.json'),
    plugin: [fileURLToPath(import.meta.resolve('typedoc-plugin-markdown'))],
    out,
    readme: 'none',
    logLevel: 'Warn',
    sortEntryPoints: false,
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    excludeProtected: true,
    validation: { notExported: false, invalidLink: true },
    hidePageHeader: true,
    useCodeBlocks: true,
    expandObjects: true,
    expandParameters: true,
    indexFormat: 'table',
    parametersFormat: 'table',
    classPropertiesFormat: 'table',
    interfacePropertiesFormat: 'table',
    propertyMembersFormat: 'table',
    typeAliasPropertiesFormat: 'table',
    typeDeclarationFormat: 'table',
    tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true, hideSources: true },
  });
  application.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.getChildrenByKind(ReflectionKind.Module)) {
      module.name = entryPoints.find(({ stem }) => stem === module.name).name;
    }
    removeDeprecated(project);
  });
  const project = await application.convert();
  if (project !== undefined) {
    application.validate(project);
    await application.generateOutputs(project);
  }
  if (application.logger.hasErrors() || application.logger.hasWarnings()) throw new Error('correct the comments above');
}

function pagesIn(folder) {
  const names = existsSync(folder) ? readdirSync(folder, { recursive: true }) : [];
  return new Map(
    names.filter((name) => name.endsWith('.md')).map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  );
}

const { values } = parseArgs({ options: { check: { type: 'boolean' } } });
const fresh = mkdtempSync(join(tmpdir(), 'api-reference-'));
try {
  await writeTo(fresh);
  if (values.check) {
    const [now, before] = [fresh, COMMITTED].map(pagesIn);
    const stale = [...new Set([...now.keys(), ...before.keys()])].filter((name) => now.get(name) !== before.get(name));
    if (stale.length > 0) {
      console.error(`The API reference is stale. Run \`npm run docs\`, and commit:\n${stale.join('\n')}`);
      process.exitCode = 1;
    }
  } else {
    rmSync(COMMITTED, { recursive: true, force: true });
    cpSync(fresh, COMMITTED, { recursive: true });
  }
} finally {
  rmSync(fresh, { recursive: true });
}
