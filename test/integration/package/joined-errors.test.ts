/** Joining the files must not change the error classes that the sources declare. */
import { createRequire } from 'node:module';
import { expect, it } from 'vitest';
import * as client from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';

type ErrorClass = new (message: string, details: object) => Error;

const joined: Record<string, ErrorClass> = createRequire(import.meta.url)('../../../dist/commonjs/index.js');
const isWithoutConstructor = (entry: [string, unknown]): entry is [string, ErrorClass] =>
  typeof entry[1] === 'function' &&
  Object.getPrototypeOf(entry[1]) === client.ZooKeeperError &&
  !String(entry[1]).includes('constructor');

it('joined error classes have the names, fields and instances of the declared ones', () => {
  const declared = Object.entries<unknown>({ ...client, ...recipes }).filter(isWithoutConstructor);
  expect(declared.length).toBeGreaterThan(25);
  for (const [name, Declared] of declared) {
    const Joined = joined[name] as ErrorClass;
    const [one, other] = [Declared, Joined].map((Each) => new Each('refused', { path: '/a' }));
    expect([Joined.name, other?.message, { ...other }]).toEqual([Declared.name, 'refused', { ...one }]);
    expect(one).toBeInstanceOf(Joined);
    expect(other).toBeInstanceOf(Declared);
    expect(new client.ZooKeeperError('other')).not.toBeInstanceOf(Joined);
  }
});
