/**
 * What the recipes store. Each row has:
 *
 * - `since`: the first format that has it. A format's number is the place of its release in `releases.json`, from 1.
 * - `write`: leaves the znodes. It runs once for each release, and what it returns is kept with them as `seen`.
 * - `soon`, `later`: checks of these znodes, five minutes and two hours afterwards. Each has its own copy of them.
 *
 * All three get the names of `curator-ts`, a `client`, the row's own `path`, and `connect()` for a client that is to die.
 * A row's name is its key in the stored data, so it stays. For another state, add a row.
 */
import { JOB_GRAPHS } from './job-graphs.js';
import { JOB_LIMITS } from './job-limits.js';
import { JOBS } from './jobs.js';
import { QUEUES } from './queues.js';
import { SCHEDULES } from './schedules.js';
import { VALUES } from './values.js';

const ROWS = Object.entries({ ...JOBS, ...JOB_LIMITS, ...JOB_GRAPHS, ...QUEUES, ...SCHEDULES, ...VALUES });

export const rowsOf = (format) => ROWS.flatMap(([name, row]) => (row.since <= format ? { name, ...row } : []));

/** The server on which the rows are written and checked. */
export const serverOptionsOf = (dataDir) => ({
  dataDir,
  clientPort: 0,
  clientPortAddress: '127.0.0.1',
  // All rows run at the same time, and no session may end because the machine is busy.
  maxClientCnxns: 0,
  minSessionTimeoutMs: 120_000,
  maxSessionTimeoutMs: 120_000,
  extendedTypesEnabled: true,
  enforceQuota: true,
  preallocateBytes: 0,
  forceSync: false,
});

/** Calls a function of a row with its arguments, and closes its clients. @returns its result, and what has gone wrong beside it */
export async function runRow(version, connectString, name, step, more = {}) {
  const [clients, errors] = [[], []];
  const ignore = () => undefined;
  // A worker repairs a queue that it misreads, and its jobs then run all the same.
  const warn = (line) => (line.includes('had lost') ? errors.push(line) : console.warn(line));
  const logger = { debug: ignore, info: ignore, warn, error: console.error };
  async function connect(onError = ignore) {
    const client = await version.connect(connectString, { logger });
    client.on('error', onError);
    clients.push(client);
    return client;
  }
  try {
    const client = await connect((error) => error.code === 'PLANNED' || errors.push(error));
    const result = await step({ ...version, ...more, client, connect: () => connect(), path: `/${name}/r` });
    return { result, errors };
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}
