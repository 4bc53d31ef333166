/** Locks, elections and barriers, in every situation of the contract. */
// @module-tag long
import { LOCK_ROWS } from './lock-rows.fixture.ts';
import { testRows } from './row-tests.fixture.ts';

testRows(LOCK_ROWS);
