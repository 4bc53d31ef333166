import { BEFORE_KILL } from '../exit/before-kill.ts';
import { atLastMoment } from '../exit/last-moment.ts';
import { isNode, sayGoodbyes } from './close-at-exit.ts';

/**
 * Calls `run` when the process runs out of work, exits, dies of an error, or announces that it will kill itself. In Node,
 * that is after the program's `exit` listeners and after the goodbyes, because both may need what `run` stops.
 * @param run may be called twice
 * @returns the undo
 */
export function beforeProcessEnds(run: () => void): () => void {
  // Promises go on after `exit` only in a process that has run out of work, and that has no last moment.
  const onExit = isNode() ? () => void Promise.resolve().then(run) : run;
  const afterGoodbyes = (): void => {
    try {
      sayGoodbyes();
    } finally {
      run();
    }
  };
  const undo = isNode() ? atLastMoment(afterGoodbyes) : undefined;
  process.on('exit', onExit).on(BEFORE_KILL, run);
  return () => {
    undo?.();
    process.off('exit', onExit).off(BEFORE_KILL, run);
  };
}
