/** Checks the arguments of recipes at once, so that an error points to the faulty call. */
import { type CuratorFramework, InvalidArgumentError, validatePath } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';

/** @throws InvalidArgumentError if the client or the path is invalid */
export function checkRecipe(client: CuratorFramework, path: string): void {
  const given: unknown = client;
  if (typeof given !== 'object' || given === null || !('clock' in given)) {
    throw new InvalidArgumentError('client', `a CuratorFramework is needed, not ${nameOfKind(given)}`);
  }
  checkRecipePath(path);
}

export function checkRecipePath(path: string, argument = 'path'): void {
  if (typeof path !== 'string') throw new InvalidArgumentError(argument, `a path is needed, not ${nameOfKind(path)}`);
  try {
    validatePath(path);
  } catch (cause) {
    throw new InvalidArgumentError(argument, (cause as Error).message, { path, cause });
  }
}

/** @throws InvalidArgumentError unless it is a whole number of this range */
export function checkWhole(argument: string, value: number, { min, max }: { min: number; max: number }): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Number.MAX_SAFE_INTEGER ? `from ${min} on` : `from ${min} to ${max}`;
  throw new InvalidArgumentError(argument, `${String(value)} is not a whole number ${range}`);
}
