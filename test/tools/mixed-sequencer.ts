/**
 * Orders the test files. Integration tests mostly wait, and simulations compute, so they finish sooner side by side.
 * Vitest alone would run one project after the other.
 */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

export class MixedSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const places = new Map(sorted.map((file) => [file, placeOf(file, sorted)]));
    return sorted.sort((a, b) => (places.get(a) ?? 0) - (places.get(b) ?? 0));
  }
}

/** Spreads each project's files evenly from 0 to 1. Files that share their worker stay together, at the end. */
function placeOf(file: TestSpecification, all: readonly TestSpecification[]): number {
  if (!file.project.config.isolate) return 1;
  const siblings = all.filter(({ project }) => project === file.project);
  return siblings.indexOf(file) / siblings.length;
}
