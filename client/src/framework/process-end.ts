import { BEFORE_KILL } from '../exit/before-kill.ts';
import { atLastMoment } from '../exit/last-moment.ts';
import { FolderSocket } from '../folder/folder-socket.ts';
import { sayGoodbyes } from './close-at-exit.ts';

/**
 * Calls `run` when the process runs out of work, exits, dies of an error, or announces that it will kill itself. That is
 * after the program's `exit` listeners and after the goodbyes, because both may need the host that `run` stops.
 * @param run may be called twice
 * @returns the undo
 */
export function beforeProcessEnds(run: () => void): () => void {
  // Promises go on after `exit` only in a process that has run out of work, and that has no last moment.
  const onExit = (): void => void Promise.resolve().then(run);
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
    process.off('exit', onExit).off(BEFORE_KILL, run);
  };
}
