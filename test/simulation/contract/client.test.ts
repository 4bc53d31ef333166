/** The client, in every situation of the contract. */
// @module-tag long
import { CLIENT_ROWS } from './client-rows.fixture.ts';
import { testRows } from './row-tests.fixture.ts';

testRows(CLIENT_ROWS);
