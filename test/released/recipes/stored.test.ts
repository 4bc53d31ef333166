/** The release goes on from the znodes that today's recipes leave. `../data/recipes.test.ts` has the other direction. */
import { describe } from 'vitest';
import { checkRows } from '../data/recipes/check-rows.ts';
import { rowsOf } from '../data/recipes/table.js';
import { RELEASES } from '../project.js';
import { versions } from './versions.ts';

describe("the release on today's znodes", () =>
  checkRows(versions.released, RELEASES.length + 1, rowsOf(RELEASES.length)));
