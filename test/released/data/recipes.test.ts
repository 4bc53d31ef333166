/** The znodes that the recipes of each release have left are there, whole, and work goes on from them. */
import * as today from 'curator-ts';
import { describe, inject } from 'vitest';
import { checkRows } from './recipes/check-rows.ts';

for (const [index, { name }] of inject('formats').entries())
  describe(`the recipes' znodes of ${name}`, () => checkRows(today, index + 1));
