/** Checks what a test passes to the simulator. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';

const describe = (value: unknown): string => (typeof value === 'number' ? String(value) : nameOfKind(value));

export function checkInteger(name: string, value: number, [min, max]: readonly [number, number]): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new InvalidArgumentError(name, `pass a whole number from ${min} to ${max}, not ${describe(value)}`);
}

export function checkMs(name: string, value: unknown, { mayBeEndless = false } = {}): number {
  if (typeof value === 'number' && value >= 0 && (mayBeEndless || Number.isFinite(value))) return value;
  throw new InvalidArgumentError(name, `pass a number of milliseconds, not ${describe(value)}`);
}

export function checkName(name: string): string {
  if (typeof name === 'string' && name !== '') return name;
  throw new InvalidArgumentError('name', `pass a text that is not empty first, not ${describe(name)}`);
}

export function checkFunction<T>(name: string, value: T): T {
  if (typeof value === 'function') return value;
  throw new InvalidArgumentError(name, `pass a function, not ${describe(value)}`);
}
