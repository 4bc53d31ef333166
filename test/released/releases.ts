/** Which tests apply to the release that is being checked. */
import { readFileSync } from 'node:fs';
import { describe, inject, it } from 'vitest';

const releases: string[] = JSON.parse(readFileSync(new URL('releases.json', import.meta.url), 'utf8'));

function placeOf(release: string): number {
  if (!releases.includes(release)) throw new Error(`no release is called ${release}`);
  return releases.indexOf(release);
}

/** Whether it is this release or a later one. */
export const isSince = (first: string): boolean => placeOf(inject('commit')) >= placeOf(first);

/** Tests of what came with the release `first`. */
export function describeSince(first: string, title: string, tests: () => void): void {
  if (isSince(first)) describe(title, tests);
  else it(title, ({ skip }) => skip(`it came with ${first}`));
}

/** Tests that need what only this release does. */
export function describeOnly(release: string, title: string, tests: () => void): void {
  if (placeOf(inject('commit')) === placeOf(release)) describe(title, tests);
  else it(title, ({ skip }) => skip(`it needs ${release}`));
}
