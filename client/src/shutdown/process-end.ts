import { FolderSocket } from '../folder/folder-socket.ts';
import { BEFORE_KILL } from './before-kill.ts';
import { isBunOrDeno, sayGoodbyes } from './close-at-exit.ts';
import { atLastMoment } from './last-moment.ts';

/**
 * Calls `run` when the process runs out of work, exits, dies of an error, or announces that it will kill itself. That is
 * after the program's `exit` listeners and after the goodbyes, because both may need the host that `run` stops.
 * @param run may be called twice
 * @returns the undo
 */
export function beforeProcessEnds(run: () => void): () => void {
  // In Node, promises go on after `exit` only if the process has run out of work. It has no last moment then.
  const onExit = (): void => void Promise.resolve().then(run);
  // In Bun and Deno they don't. There, `run` becomes the last `exit` listener when the work is done, and the program's
  // `beforeExit` listeners have added theirs.
  const onIdle = (): void => void Promise.resolve().then(() => process.off('exit', run).on('exit', run));
  if (isBunOrDeno()) process.on('beforeExit', onIdle);
  const undo = atLastMoment(() => {
    try {
      sayGoodbyes();
      // This thread reads no more, so a host must not wait for it.
      FolderSocket.destroyAll();
    } finally {
      run();
    }
  });
  process.on('exit', onExit).on(BEFORE_KILL, run);
  return () => {
    undo();
    process.off('exit', onExit).off('exit', run).off('beforeExit', onIdle).off(BEFORE_KILL, run);
  };
}
