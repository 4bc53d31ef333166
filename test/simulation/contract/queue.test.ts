/** The queues, in every situation of the contract. */
// @module-tag long
import { QUEUE_ROWS } from './queue-rows.fixture.ts';
import { testRows } from './row-tests.fixture.ts';

testRows(QUEUE_ROWS);
