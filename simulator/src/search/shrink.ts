/** Finds the fewest and shortest faults with which a seed fails in the same way. */
import type { Selection } from '../run/faults.ts';
import type { Outcome } from '../run/run-seed.ts';

const HALVINGS_MAX = 3;

export interface Shrunk {
  readonly outcome: Outcome;
  /** False if the budget ended it. */
  readonly isComplete: boolean;
}

const signatureOf = ({ end }: Outcome): string | undefined => (typeof end === 'string' ? undefined : end.signature);

export async function shrink(failed: Outcome, run: (selection: Selection) => Promise<Outcome>): Promise<Shrunk> {
  let best = failed;
  let kept: Selection = new Map(failed.struck.map((id) => [id, 1]));
  let isLate = false;
  const attempt = async (selection: Selection): Promise<boolean> => {
    if (isLate) return false;
    const outcome = await run(selection);
    isLate = outcome.end === 'late';
    if (signatureOf(outcome) !== signatureOf(failed)) return false;
    best = outcome;
    kept = new Map([...selection].filter(([id]) => outcome.struck.includes(id)));
    return true;
  };
  const only = (ids: readonly string[]): Selection => new Map([...kept].filter(([id]) => ids.includes(id)));

  if (kept.size > 0) await attempt(new Map());
  // Most failures need one fault, and it is usually among the last. Removing others first could move its victim.
  for (const id of [...kept.keys()].reverse()) if (kept.size > 1 && (await attempt(only([id])))) break;
  for (let size = Math.ceil(kept.size / 2); kept.size > 1 && size > 0; ) {
    const ids = [...kept.keys()];
    for (let at = 0; at < ids.length && kept.size > 1; at += size) {
      const rest = only(ids.toSpliced(at, size));
      if (rest.size < kept.size) await attempt(rest);
    }
    // A removal can make an earlier one possible.
    if (size > 1 || kept.size === ids.length) size = Math.floor(size / 2);
  }
  const isComplete = !isLate;
  for (const id of [...kept.keys()]) {
    for (let halvings = 1; halvings <= HALVINGS_MAX && kept.has(id); halvings++) {
      if (!(await attempt(new Map(kept).set(id, 1 / 2 ** halvings)))) break;
    }
  }
  return { outcome: best, isComplete };
}
