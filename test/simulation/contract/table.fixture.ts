/** The table: every public async call of client and recipes. `completeness.test.ts` compares it with the published types. */
import { CLIENT_ROWS } from './client-rows.fixture.ts';
import { JOB_FEATURE_ROWS } from './job-feature-rows.fixture.ts';
import { JOB_ROWS } from './job-rows.fixture.ts';
import { LOCK_ROWS } from './lock-rows.fixture.ts';
import { MODEL_ROWS } from './model-rows.fixture.ts';
import { QUEUE_ROWS } from './queue-rows.fixture.ts';
import type { Row } from './row.fixture.ts';
import { STATE_ROWS } from './state-rows.fixture.ts';

export const ROWS: readonly Row[] = [
  ...CLIENT_ROWS,
  ...LOCK_ROWS,
  ...QUEUE_ROWS,
  ...JOB_ROWS,
  ...JOB_FEATURE_ROWS,
  ...STATE_ROWS,
  ...MODEL_ROWS,
];

const INTERFACE = 'an interface: the classes that implement it have rows';
const LOCAL = 'it needs no server and no session';

/** The calls that have no row, each with the reason. */
export const WITHOUT_ROW: Readonly<Record<string, string>> = {
  'Consumable.consume': INTERFACE,
  'ConsumableQueue.consume': INTERFACE,
  'Held.release': INTERFACE,
  'InterProcessLock.acquire': INTERFACE,
  'InterProcessLock.tryAcquire': INTERFACE,
  'CuratorFramework.drain':
    'its time limit is a deadline, at which it resolves: `stopping/ways-to-end.test.ts` has its table',
  'GzipCompressionProvider.compress': LOCAL,
  'GzipCompressionProvider.decompress': LOCAL,
  jobEvents$: LOCAL,
  ownedKeys$: LOCAL,
  leadership$: LOCAL,
};
