/**
 * One testing server for a whole test run, and an empty tree on it for each test. `curator-ts/testing/setup` is the global
 * set-up of a test runner, and the tests import it. A run without global set-up has a server for each file that
 * asks for one.
 */
import { randomUUID } from 'node:crypto';
import { connect } from 'zookeeper-client-ts';
import { setHoldsProcess } from 'zookeeper-protocol-ts/internal';
import { TestingServer } from 'zookeeper-server-ts/testing';

/** The environment variable with the server's address. The processes of the test files inherit it. */
const VARIABLE = 'CURATOR_TS_TESTING_SERVER';

/** The server that this process has started, for the whole run or for one test file. */
let server: Promise<TestingServer> | undefined;

/**
 * Makes an empty tree on the testing server, which no other test uses. Without a global set-up, each test file starts a
 * server of its own. jest keeps the memory of these servers until the run ends.
 * @returns its connect string, for clients and for the application that is tested
 */
export async function newNamespace(): Promise<string> {
  const connectString = `${process.env[VARIABLE] ?? (await startServer())}/test-${randomUUID()}`;
  const client = await connect(connectString);
  try {
    await client.create('/');
  } finally {
    await client.close();
  }
  return connectString;
}

/** For `node --test-global-setup`. */
export async function globalSetup(): Promise<void> {
  // In watch mode, jest does this before each run, and never ends the server.
  process.env[VARIABLE] = await startServer();
}

export async function globalTeardown(): Promise<void> {
  delete process.env[VARIABLE];
  const closed = await server;
  server = undefined;
  await closed?.close();
}

/**
 * For `globalSetup` of vitest and jest. vitest calls what is returned when the run ends; with jest, the server ends
 * with the process.
 */
export async function setUp(): Promise<() => Promise<void>> {
  await globalSetup();
  setHoldsProcess(false);
  return globalTeardown;
}

async function startServer(): Promise<string> {
  server ??= TestingServer.start();
  return (await server).connectString;
}
