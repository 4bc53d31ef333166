/** Who made a call: the user's code, or a module loader. */

type AnyFunction = (...args: never[]) => unknown;

/** A library may put many frames between the user's line and the call. */
const FRAMES_MAX = 60;
const LIBRARY = /[\\/]node_modules[\\/]|\bnode:|\((<anonymous>|native|index \d+)\)$/;
const LOADER = /\bnode:internal\/modules\/|[\\/]node_modules[\\/](vitest|vite|vite-node|jest-runtime|@jest|tsx)[\\/]/;

/** The callers of `above`, innermost first. */
export function framesAbove(above: AnyFunction): string[] {
  const holder = { stack: '' };
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = FRAMES_MAX;
  Error.captureStackTrace(holder, above);
  Error.stackTraceLimit = limit;
  return String(holder.stack).split('\n').slice(1);
}

const placeOf = (frame: string): string => /\((.*)\)$/.exec(frame)?.[1] ?? frame.replace(/^\s*at (async )?/, '');

/** The package may be linked, and then it is not below `node_modules`. */
const OWN_FOLDER = placeOf(framesAbove(framesAbove)[0] ?? '').replace(/(guest[\\/])?[^\\/]*$/, '');
/** With source maps, a frame of ours names either the joined file or its source, such as `client/src/errors/errors.ts`. */
const PACKAGE_FOLDER = /^(?:file:\/\/)?(.*[\\/])(?:simulator.src|dist|dist.commonjs).$/.exec(OWN_FOLDER)?.[1];

const isOwn = (frame: string): boolean =>
  (OWN_FOLDER !== '' && frame.includes(OWN_FOLDER)) ||
  (PACKAGE_FOLDER !== undefined && /^(dist|\w+.src)[\\/]/.test(frame.split(PACKAGE_FOLDER)[1] ?? ''));
const isUsers = (frame: string): boolean => !LIBRARY.test(frame) && !isOwn(frame);

/** The file, line and column of the user's innermost frame, or else of a library's. */
export function usersPlace(frames: readonly string[]): string | undefined {
  const frame = frames.find(isUsers) ?? frames.find((each) => each.includes('node_modules') && !isOwn(each));
  return frame === undefined ? undefined : placeOf(frame);
}

/** Whether a module loader made the call, and not a module of the user that it evaluates. */
export function isByLoader(frames: readonly string[]): boolean {
  return LOADER.test(frames.find((frame) => LOADER.test(frame) || isUsers(frame)) ?? '');
}
