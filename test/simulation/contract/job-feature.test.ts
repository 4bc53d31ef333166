/** A job queue's limits, stored schedules, bulk calls, cancelling and watching, in every situation of the contract. */
// @module-tag long
import { JOB_FEATURE_ROWS } from './job-feature-rows.fixture.ts';
import { testRows } from './row-tests.fixture.ts';

testRows(JOB_FEATURE_ROWS);
