/**
 * Chooses the options of a queue that several modules register.
 *
 * Each registration has a provider of its options, and a `JobQueue` of its own. So closing one, or listening to it, does
 * not concern other modules. The registrations find each other in the container, which keeps applications apart.
 */
import type { InjectionToken } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import type { JobQueueOptions } from 'zookeeper-recipes-ts';
import { dependenciesOf, injectIn, type Module, type Wrapper } from './container.ts';

type Options = JobQueueOptions<unknown>;

const PATIENCE_MS = 10_000;

/** @param index its place in the call, which may name a queue twice */
export const optionsTokenOf = (path: string, index: number): string => `CuratorQueueOptions_${index}_${path}`;

const pathOfToken = (token: InjectionToken): string | undefined =>
  typeof token === 'string' ? /^CuratorQueueOptions_\d+_(.*)$/s.exec(token)?.[1] : undefined;

/**
 * The registration's own options. If it has none, those of the others.
 * @throws InvalidArgumentError if those differ, or can't be had. Other options than theirs could make its jobs unreadable.
 */
export async function chooseOptions(container: ModulesContainer, path: string, given: unknown): Promise<Options> {
  const own = toOptions(given);
  if (!isEmpty(own)) return own;
  const modules = [...container.values()];
  const all = registrationsOf(modules, path);
  if (all.length === 1) return own;
  const usable = all.filter(({ wrapper }) => !needsQueue(modules, wrapper, path));
  // Options with the scope of a request can't be injected here. A factory that throws fails its own registration.
  const asking = Promise.all(
    usable.map(({ module, wrapper }) => injectIn(module, wrapper.token).catch(() => undefined)),
  );
  const [chosen, ...others] = (await unlessStuck(path, asking)).map(toOptions).filter((options) => !isEmpty(options));
  if (chosen === undefined && usable.length < all.length)
    throw refusal(
      path,
      "another module's options come from a provider that injects this queue",
      'compute them without the queue',
    );
  if (chosen === undefined) return own;
  const differing = [...new Set(others.flatMap((other) => differences(chosen, other)))].sort();
  if (differing.length > 0)
    throw refusal(path, `other modules give it different options (${differing.join(', ')})`, 'give them only once');
  return chosen;
}

const refusal = (path: string, problem: string, remedy: string): InvalidArgumentError =>
  new InvalidArgumentError(
    'registerQueue',
    `a module registers the queue ${path} by its name only, and ${problem}: ${remedy}, or give this module its own`,
    { path },
  );

const isEmpty = (options: Options): boolean => Object.keys(options).length === 0;

/** A factory can wait for the queue in a way that {@link needsQueue} can't see, as through `ModuleRef`. The start must not hang. */
function unlessStuck(path: string, asking: Promise<unknown[]>): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const problem = `another module's options have not come within ${PATIENCE_MS / 1_000} s`;
    const remedy = "make their factory faster, and don't let it wait for the queue";
    const timer = setTimeout(() => reject(refusal(path, problem, remedy)), PATIENCE_MS);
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
