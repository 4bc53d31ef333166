/** Loads `prom-client` and its successor `@prometheus-io/client`, which have the same API. */
// Bundles often declare the name `createRequire` in a banner.
import modules from 'node:module';
import type * as PromClient from 'prom-client';
import { IllegalStateError } from 'zookeeper-client-ts';
import { requirePromClient, requireSuccessor } from './prometheus-requires.cjs';

type Library = typeof PromClient;

const REQUIRES = { 'prom-client': requirePromClient, '@prometheus-io/client': requireSuccessor };

/**
 * Returns the package that made the registry, or else those that are installed.
 * @throws IllegalStateError if neither package can be loaded
 */
export function librariesFor(registry: object | undefined): [Library, ...Library[]] {
  const libraries: Library[] = [];
  const errors: unknown[] = [];
  for (const [name, requireIt] of Object.entries(REQUIRES)) {
    try {
      // Both packages export what `Library` describes.
      const library = load(name, requireIt) as Library;
      if (registry instanceof library.Registry) return [library];
      libraries.push(library);
    } catch (error) {
      errors.push(error);
    }
  }
  const [first, ...others] = libraries;
  if (first === undefined) {
    throw new IllegalStateError(
      'collectMetrics() can load neither @prometheus-io/client nor prom-client: install one of them',
      { cause: new AggregateError(errors) },
    );
  }
  return [first, ...others];
}

function load(name: string, requireIt: typeof requirePromClient): unknown {
  const { exports, error } = requireIt();
  if (error === undefined) return exports;
  const [, mainFile] = process.argv;
  if (Object(error).code === 'MODULE_NOT_FOUND' || mainFile === undefined) throw error;
  // An ES module bundle may have no `require` for the packages that were left outside it. `resolve` follows links.
  return modules.createRequire(modules.createRequire(mainFile).resolve(mainFile))(name);
}
