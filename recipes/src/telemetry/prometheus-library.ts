/** Chooses between `prom-client` and its successor `@prometheus-io/client`, which have the same API. */
// Bundles often declare the name `createRequire` in a banner.
import modules from 'node:module';
import type * as PromClient from 'prom-client';
import { IllegalStateError } from 'zookeeper-client-ts';
import { warnOfMistake } from 'zookeeper-client-ts/internal';
import { requirePromClient, requireSuccessor } from './prometheus-requires.cjs';

type Library = typeof PromClient;

/** `prom-client` comes first: programs that have both have always got their metrics there. */
const REQUIRES = { 'prom-client': requirePromClient, '@prometheus-io/client': requireSuccessor };

/**
 * Returns the package that made the registry. If the registry is of another copy, either package serves.
 * @param above the function whose callers a warning names
 * @throws IllegalStateError if neither package can be loaded
 */
export function chooseLibrary(registry: object | undefined, above: () => unknown): Library {
  const libraries: Library[] = [];
  const errors: unknown[] = [];
  for (const [name, requireIt] of Object.entries(REQUIRES)) {
    try {
      // Both packages export what `Library` describes.
      const library = load(name, requireIt) as Library;
      if (registry instanceof library.Registry) return library;
      libraries.push(library);
    } catch (error) {
      errors.push(error);
    }
  }
  const [first, second] = libraries;
  if (first === undefined) {
    throw new IllegalStateError(
      'collectMetrics() can load neither @prometheus-io/client nor prom-client: install one of them',
      { cause: new AggregateError(errors) },
    );
  }
  if (registry === undefined && second !== undefined) {
    warnOfMistake(
      "both prom-client and @prometheus-io/client are installed, and the metrics go to prom-client's global registry: " +
        'pass the registry that you serve, as in collectMetrics({ registry: register })',
      above,
    );
  }
  return first;
}

function load(name: string, requireIt: typeof requirePromClient): unknown {
  const { exports, error } = requireIt();
  if (error === undefined) return exports;
  const [, mainFile] = process.argv;
  if (Object(error).code === 'MODULE_NOT_FOUND' || mainFile === undefined) throw error;
  // An ES module bundle may have no `require` for the packages that were left outside it. `resolve` follows links.
  return modules.createRequire(modules.createRequire(mainFile).resolve(mainFile))(name);
}
