/** Writes the API reference from the sources' comments, with a folder for each entry point of `curator-ts`. */
import { fileURLToPath } from 'node:url';
import { Application, Converter, ReflectionKind } from 'typedoc';
import { toFile } from '../../package/files.js';
import { entryPointsOf, PARTS } from '../../package/manifests.js';
import { removeDeprecated } from './without-deprecated.js';

const entryPoints = entryPointsOf('package');
/** Package names lead to the sources, because declarations lack the parameters' defaults. */
const paths = Object.fromEntries(PARTS.flatMap(entryPointsOf).map(({ name, source }) => [name, [toFile(source)]]));

/** @param {string} out */
export async function writeApiReference(out) {
  const application = await Application.bootstrapWithPlugins({
    name: 'API reference',
    entryPoints: entryPoints.map(({ source }) => toFile(source)),
    compilerOptions: { paths },
    tsconfig: toFile('site/api/tsconfig.json'),
    plugin: [fileURLToPath(import.meta.resolve('typedoc-plugin-markdown'))],
    out,
    readme: 'none',
    entryFileName: 'index.md',
    sanitizeComments: true,
    logLevel: 'Warn',
    sortEntryPoints: false,
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    excludeProtected: true,
    validation: { notExported: false, invalidLink: true },
    hidePageHeader: true,
    expandObjects: true,
    expandParameters: true,
    indexFormat: 'table',
    parametersFormat: 'table',
    // Each option then has a heading, which the search finds.
    interfacePropertiesFormat: 'list',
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
