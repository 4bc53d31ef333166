/** Results of a released commit that were wrong, and are right now. README.md says how to add one. */
import { readFileSync } from 'node:fs';

export interface Correction {
  /** A test that expects the wrong result, as reports name it. */
  readonly test?: string;
  /** A published type that was wrong, as `types/released-types.test.ts` names it. */
  readonly export?: string;
  readonly reason: string;
}

const byCommit = JSON.parse(readFileSync(new URL('corrections.json', import.meta.url), 'utf8')) as Readonly<
  Record<string, readonly Correction[]>
>;

export const correctionsOf = (commit: string): readonly Correction[] => byCommit[commit] ?? [];
