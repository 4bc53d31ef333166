import { expect, inject, it } from 'vitest';
import { codeOf, compilePrograms } from './programs/manual.ts';

it("the release's examples and the code in its manual compile", async () => {
  expect(Object.keys(codeOf(inject('project')).fragments).length).toBeGreaterThan(20);
  await compilePrograms(inject('project'));
});
