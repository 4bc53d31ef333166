/**
 * Chooses the options of a queue that several modules register.
 *
 * Each registration has a provider of its options, and a `JobQueue` of its own. So closing one, or listening to it, does
 * not concern other modules. The registrations find each other in the container, which keeps applications apart.
 */
import type { InjectionToken } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { warnOfMistake } from 'zookeeper-client-ts/internal';
import type { JobQueueOptions } from 'zookeeper-recipes-ts';
import { dependenciesOf, injectIn, type Module, type Wrapper } from './container.ts';

type Options = JobQueueOptions<unknown>;

const PATIENCE_MS = 10_000;

/** @param index its place in the call, which may name a queue twice */
export const optionsTokenOf = (path: string, index: number): string => `CuratorQueueOptions_${index}_${path}`;

const pathOfToken = (token: InjectionToken): string | undefined =>
  typeof token === 'string' ? /^CuratorQueueOptions_\d+_(.*)$/s.exec(token)?.[1] : undefined;

/** The registration's own options. If it has none, those of the first one that has some. */
export async function chooseOptions(container: ModulesContainer, path: string, own: unknown): Promise<Options> {
  const modules = [...container.values()];
  const all = registrationsOf(modules, path);
  if (all.length === 1) return toOptions(own);
  const usable = all.filter(({ wrapper }) => !needsQueue(modules, wrapper, path));
  // Options with the scope of a request can't be injected here. A factory that throws fails its own registration.
  const asking = Promise.all(
    usable.map(({ module, wrapper }) => injectIn(module, wrapper.token).catch(() => undefined)),
  );
  const given = await unlessStuck(path, asking);
  const [chosen, ...others] = [own, ...given].map(toOptions).filter((options) => Object.keys(options).length > 0);
  if (chosen === undefined) {
    if (usable.length < all.length)
      warnOfMistake(
        `a Nest module registers the queue ${path} by its name only, and gets the default options. It can't get another module's ` +
          'options, because they come from a provider that injects this queue. Compute the options without the queue',
      );
    return {};
  }
  const differing = [...new Set(others.flatMap((other) => differences(chosen, other)))].sort();
  if (differing.length > 0)
    warnOfMistake(
      `the queue ${path} is registered with different options (${differing.join(', ')}), and each module keeps its own: give them once, and only the name elsewhere`,
    );
  return chosen;
}

/** A factory can wait for the queue in a way that {@link needsQueue} can't see, as through `ModuleRef`. The start must go on. */
function unlessStuck(path: string, asking: Promise<unknown[]>): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      warnOfMistake(
        `if a Nest module registers the queue ${path} by its name only, it gets the default options. Another module's options ` +
          `have not come within ${PATIENCE_MS / 1_000} s. Make their factory faster, and don't let it wait for the queue`,
      );
      resolve([]);
    }, PATIENCE_MS);
    asking.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

function registrationsOf(modules: readonly Module[], path: string): { module: Module; wrapper: Wrapper }[] {
  return modules.flatMap((module) =>
    [...module.providers.values()]
      .filter(({ token }) => pathOfToken(token) === path)
      .map((wrapper) => ({ module, wrapper })),
  );
}

/** Whether a provider waits for this queue. If the queue waited for it too, the application would never start. */
function needsQueue(modules: readonly Module[], provider: Wrapper, path: string): boolean {
  const tokens = new Set(dependenciesOf(provider));
  for (const token of tokens) {
    const queue = pathOfToken(token);
    if (queue === path) return true;
    const wrappers =
      queue === undefined
        ? modules.flatMap(({ providers }) => providers.get(token) ?? [])
        : registrationsOf(modules, queue).map(({ wrapper }) => wrapper);
    for (const next of wrappers.flatMap(dependenciesOf)) tokens.add(next);
  }
  return false;
}

/** A setting that is missing in the environment arrives as undefined, and counts as not given. */
const toOptions = (given: unknown): Options =>
  Object.fromEntries(Object.entries(given ?? {}).filter(([name, value]) => name !== 'name' && value !== undefined));

const differences = (one: object, other: object): string[] =>
  Object.keys({ ...one, ...other }).filter(
    (name) => toText(Reflect.get(one, name)) !== toText(Reflect.get(other, name)),
  );

/** Each call of `json()` makes new functions, so serializers count as equal if their code is. */
function toText(option: unknown): string {
  if (typeof option !== 'object' || option === null) return String(option);
  const { serialize, deserialize, count, ageMs, bytes } = Object(option);
  return (serialize || deserialize ? [serialize, deserialize] : [count, ageMs, bytes]).join();
}
