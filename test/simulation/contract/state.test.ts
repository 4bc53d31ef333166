/** Values, caches, nodes and discovery, in every situation of the contract. */
// @module-tag long
import { testRows } from './row-tests.fixture.ts';
import { STATE_ROWS } from './state-rows.fixture.ts';

testRows(STATE_ROWS);
