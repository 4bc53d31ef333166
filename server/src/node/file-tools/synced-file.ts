import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs';

/** Returns when the text is on the disk. `writeFileSync` has an option for that, but ignores it before Node 20.10. */
export function writeSyncedFile(path: string, text: string, { flag, mode }: { flag: 'w' | 'wx'; mode: number }): void {
  const descriptor = openSync(path, flag, mode);
  try {
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
