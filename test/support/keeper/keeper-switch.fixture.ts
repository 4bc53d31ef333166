/**
 * With `TEST_KEEPER=oldest` or `newest`, the tests that import this file reach their servers through the relay that
 * imitates ClickHouse Keeper. Each of them then fails if the relay has hung up at an operation.
 */
import { afterAll, afterEach, beforeEach, expect, type TestContext } from 'vitest';
import { OpCode } from 'zookeeper-protocol-ts';
import { KEEPER_PROFILES, type KeeperProfile } from './keeper-profiles.ts';
import { type KeeperRelay, startKeeperRelay } from './keeper-relay.fixture.ts';

const name = process.env.TEST_KEEPER;
const profile = name ? (KEEPER_PROFILES as Record<string, KeeperProfile | undefined>)[name] : undefined;
if (name && profile === undefined)
  throw new Error(`TEST_KEEPER is '${name}': use ${Object.keys(KEEPER_PROFILES).join(' or ')}`);

/** The child of `/` that the server has made itself. */
export const SYSTEM_ZNODE = profile === undefined ? 'zookeeper' : 'keeper';

/** What a test may need of a server, and whether a Keeper has it. */
const NEEDS = {
  'a resumed session': () => false,
  'recursive watches': () => false,
  'the removal of watches': ({ operations }) => operations.has(OpCode.removeWatches),
  containers: ({ operations }) => operations.has(OpCode.createContainer),
  'TTL znodes': ({ operations }) => operations.has(OpCode.createTTL),
} satisfies Record<string, (profile: KeeperProfile) => boolean>;

const relays: KeeperRelay[] = [];
let test: TestContext;

beforeEach((context) => {
  test = context;
});
afterEach(() => {
  const hangUps = relays.flatMap((relay) => relay.hangUps.splice(0));
  expect([...new Set(hangUps)], `the operations at which the ${name} Keeper has hung up`).toEqual([]);
});
afterAll(async () => {
  await Promise.all(relays.splice(0).map((relay) => relay[Symbol.asyncDispose]()));
});

/** Skips the rest of the running test where the server lacks this. */
export function needs(need: keyof typeof NEEDS): void {
  if (profile !== undefined && !NEEDS[need](profile)) test.skip(`the ${name} Keeper lacks ${need}`);
}

/** @returns the same server. With the switch, its `connectString` leads through a relay until the end of the file. */
export async function orKeeper<Server extends { readonly connectString: string }>(
  starting: Promise<Server>,
): Promise<Server> {
  const server = await starting;
  if (profile === undefined) return server;
  const relay = await startKeeperRelay(server, profile);
  relays.push(relay);
  return Object.defineProperty(server, 'connectString', { value: relay.connectString });
}
