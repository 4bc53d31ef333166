import { fstatSync, writeSync } from 'node:fs';

/**
 * Writes a line that includes its newline.
 * @returns whether the line was accepted
 */
export type LineOutput = (line: string) => boolean;

/** Limit for buffered output when the reader of the run log stalls. */
const WAITING_BYTES_MAX = 1024 * 1024;

/**
 * Writes to standard error, and drops lines if the disk is full or the reader is gone or stalled. Node's own stream
 * would end the process, stop writing for good, or use unlimited memory.
 */
export function standardError(): LineOutput {
  const { stderr } = process;
  stderr.on('error', () => undefined);
  const stats = fstatSync(stderr.fd);
  if (stderr.isTTY || stats.isFIFO() || stats.isSocket()) {
    return (line) => {
      if (stderr.writableLength > WAITING_BYTES_MAX) return false;
      stderr.write(line);
      return true;
    };
  }
  let isCut = false;
  return (line) => {
    const bytes = Buffer.from(isCut ? `\n${line}` : line);
    let written = 0;
    try {
      written = writeSync(stderr.fd, bytes);
    } catch {
      // The disk is full, or broken. The next line tries again.
    }
    if (written > 0) isCut = written < bytes.length;
    return written === bytes.length;
  };
}
