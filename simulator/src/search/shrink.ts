/** Finds the fewest and shortest faults with which a seed fails in the same way. */
import type { PlannedFault } from '../run/fault-plan.ts';
import type { Outcome } from '../run/run-seed.ts';

const HALVINGS_MAX = 3;
/** In session timeouts. */
const ENDS_THE_SESSION = 1.5;

export interface Shrunk {
  readonly outcome: Outcome;
  /** False if the budget ended it. */
  readonly isComplete: boolean;
}

type Plan = readonly PlannedFault[];

const signatureOf = ({ end }: Outcome): string | undefined => (typeof end === 'string' ? undefined : end.signature);

export async function shrink(failed: Outcome, run: (plan: Plan) => Promise<Outcome>): Promise<Shrunk> {
  let best = failed;
  let isLate = false;
  const stillFails = async (plan: Plan): Promise<boolean> => {
    if (isLate) return false;
    const outcome = await run(plan);
    isLate = outcome.end === 'late';
    if (signatureOf(outcome) !== signatureOf(failed)) return false;
    best = outcome;
    return true;
  };
  const tryAlone = async (faults: Plan): Promise<void> => {
    for (const fault of faults) if (best.struck.length > 1) await stillFails([fault]);
  };

  if (best.struck.length > 0) await stillFails([]);
  // Most failures need one fault, and it is usually among the last.
  await tryAlone(best.struck.slice(-3).reverse());
  for (let size = Math.ceil(best.struck.length / 2); size > 0 && best.struck.length > 1;) {
    const count = best.struck.length;
    for (let at = 0; at < best.struck.length && best.struck.length > 1;) {
      if (!(await stillFails(best.struck.toSpliced(at, size)))) at += size;
    }
    // A removal can make an earlier one possible.
    if (size > 1 || best.struck.length === count) size = Math.floor(size / 2);
  }
  await tryAlone(best.struck.slice(-2).reverse().flatMap(substitutesOf));
  const isComplete = !isLate;
  for (let at = 0; at < best.struck.length; at++) {
    const halved = () => best.struck.map((each, index) => (index === at ? { ...each, length: each.length / 2 } : each));
    for (let halvings = 0; halvings < HALVINGS_MAX; halvings++) if (!(await stillFails(halved()))) break;
  }
  return { outcome: best, isComplete };
}

/** Several faults often do by chance what one does that is long, and aimed well. */
function substitutesOf(fault: PlannedFault): PlannedFault[] {
  const kinds = (['freeze', 'kill', 'cutOff'] as const).filter((kind) => fault.round.kinds.includes(kind));
  const at = fault.round.hasServices ? 'call' : 'request';
  return kinds.flatMap((kind) =>
    [0, 1, 2].map((skips) => ({ ...fault, kind, length: ENDS_THE_SESSION, aim: { at, skips } })),
  );
}
