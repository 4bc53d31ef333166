import { expect, inject, it } from 'vitest';
import { codeOf, compileManual } from './programs/manual.ts';

it("the code in the release's manual compiles", async () => {
  expect(Object.keys(codeOf(inject('project')).fragments).length).toBeGreaterThan(20);
  await compileManual(inject('project'));
});
