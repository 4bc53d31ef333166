import { toError } from 'zookeeper-protocol-ts/internal';
import type { Disk, DiskFile, Done } from '../ports.ts';

/** One piece of work on a disk. */
export type Step = (next: Done) => void;

/** Runs the steps in order and stops at the first error. `done` is asynchronous only if a step is. */
export function inOrder(steps: readonly Step[], done: Done): void {
  const run = (at: number): void => {
    const step = steps[at];
    if (step === undefined) return done(null);
    step((error) => (error === null ? run(at + 1) : done(error)));
  };
  run(0);
}

/** Like {@link inOrder}, for steps whose choice needs the disk. `done` gets what `plan` throws. */
export function planned(plan: () => readonly Step[], done: Done): void {
  let steps: readonly Step[];
  try {
    steps = plan();
  } catch (error) {
    return done(toError(error));
  }
  inOrder(steps, done);
}

/** The step that opens a file, works on it and closes it. */
export function onFile(disk: Disk, name: string, work: (file: DiskFile, next: Done) => void, use?: 'read'): Step {
  return (next) => {
    let file: DiskFile;
    try {
      file = disk.open(name, use);
    } catch (error) {
      return next(toError(error, `${name} can't be opened`));
    }
    work(file, (error) => {
      file.close();
      next(error);
    });
  };
}

/** The start of a small file, as text. @throws Error if it can't be read */
export function readText(disk: Disk, name: string, bytesMax: number): string {
  const file = disk.open(name, 'read');
  try {
    return Buffer.from(file.readAt(0, bytesMax)).toString();
  } finally {
    file.close();
  }
}

/**
 * Replaces a small file atomically, by way of `<name>.tmp`. @param done called when the file is durable under its name
 */
export function replaceFile(disk: Disk, name: string, bytes: Uint8Array, done: Done): void {
  const unfinished = `${name}.tmp`;
  const write = onFile(disk, unfinished, (file, next) =>
    inOrder([(then) => file.truncate(0, then), (then) => file.write(0, bytes, then), (then) => file.sync(then)], next),
  );
  inOrder([write, (next) => disk.rename(unfinished, name, next), (next) => disk.syncDirectory(next)], done);
}
