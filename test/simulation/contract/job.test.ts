/** The job queue, in every situation of the contract. */
// @module-tag long
import { JOB_ROWS } from './job-rows.fixture.ts';
import { testRows } from './row-tests.fixture.ts';

testRows(JOB_ROWS);
