/** Models and migrations, in every situation of the contract. */
// @module-tag long
import { MODEL_ROWS } from './model-rows.fixture.ts';
import { testRows } from './row-tests.fixture.ts';

testRows(MODEL_ROWS);
