/** Checks the arguments of recipes at once, so that an error points to the faulty call. */
import { type CuratorFramework, InvalidArgumentError, validatePath } from 'zookeeper-client-ts';
import { isClient, nameOfKind } from 'zookeeper-client-ts/internal';

/**
 * @param usage a right call, for users whose other libraries take neither a client nor a path
 * @throws InvalidArgumentError if the client or the path is invalid
 */
export function checkRecipe(client: CuratorFramework, path: string, usage?: string): void {
  const given: unknown = client;
  if (!isClient(given)) {
    const remedy = `the first argument is what connect() resolves to${usage === undefined ? '' : `, so ${usage}`}`;
    throw new InvalidArgumentError('client', `a CuratorFramework is needed, not ${nameOfKind(given)}: ${remedy}`);
  }
  checkRecipePath(path, 'path', usage);
}

export function checkRecipePath(path: string, argument = 'path', usage?: string): void {
  const advise = (problem: string, remedy = usage): string =>
    remedy === undefined ? problem : `${problem}: ${remedy}`;
  if (typeof path !== 'string')
    throw new InvalidArgumentError(argument, advise(`a path is needed, not ${nameOfKind(path)}`));
  try {
    validatePath(path);
  } catch (cause) {
    const remedy = RELATIVE_PATH.test(path) ? `write "/${path}"` : undefined;
    throw new InvalidArgumentError(argument, advise((cause as Error).message, remedy), { path, cause });
  }
}

/** A name that only lacks its slash. A cron expression is none. */
const RELATIVE_PATH = /^\w[\w:.-]*(\/\w[\w:.-]*)*$/;

/** @throws InvalidArgumentError unless it is a whole number of this range */
export function checkWhole(argument: string, value: number, { min, max }: { min: number; max: number }): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Number.MAX_SAFE_INTEGER ? `from ${min} on` : `from ${min} to ${max}`;
  throw new InvalidArgumentError(argument, `${String(value)} is not a whole number ${range}`);
}
