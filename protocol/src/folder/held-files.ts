type Done = (error: Error | null) => void;

/** The error codes of Windows for a file that another process has open. */
const HELD: ReadonlySet<unknown> = new Set(['EPERM', 'EACCES', 'EBUSY']);

/** The first pause; each one is twice as long as the one before. */
const PAUSE_MS = 10;
/** The retries take about 5 s in total. */
const TRIES_MAX = 10;

/**
 * Retries a rename or removal on Windows, where virus scanners and indexers briefly open each new file. Without
 * retries, the server would treat the error as a disk failure.
 */
export function whenNotHeld(operation: (done: Done) => void, done: Done, tries = 1): void {
  operation((error) => {
    const isHeld = error !== null && 'code' in error && HELD.has(error.code);
    if (!isHeld || tries === TRIES_MAX) return done(error);
    setTimeout(() => whenNotHeld(operation, done, tries + 1), PAUSE_MS * 2 ** (tries - 1));
  });
}

/** Only Windows refuses to rename or remove a file that another process has open. */
export const patiently: (operation: (done: Done) => void, done: Done) => void =
  process.platform === 'win32' ? whenNotHeld : (operation, done) => operation(done);
