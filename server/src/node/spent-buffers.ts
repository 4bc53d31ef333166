import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Bounds the memory of buffers that are no longer in use. V8 lets about 96 MiB of them pile up, whatever the
 * container allows. Sockets and files report their traffic here, because a timer would not run during a replay.
 */

const MIB = 1024 * 1024;
const V8_BYTES = 96 * MIB;
const CHECK_EVERY_BYTES = MIB;

let check: (() => void) | undefined;
let uncheckedBytes = 0;

/** So many bytes have passed through a buffer. */
export function countBuffered(bytes: number): void {
  if (check === undefined) return;
  uncheckedBytes += bytes;
  if (uncheckedBytes < CHECK_EVERY_BYTES) return;
  uncheckedBytes = 0;
  check();
}

/**
 * Collects garbage whenever the buffers have grown by `bytesMax`. It counts growth, so a large tree causes no more
 * collections than a small one. This affects the whole process, so only the command calls it.
 */
export function limitSpentBuffers(bytesMax: number): void {
  if (bytesMax >= V8_BYTES || 'bun' in process.versions || 'deno' in process.versions) return;
  setFlagsFromString('--expose-gc');
  // Otherwise another thread frees them, some time after the collection.
  setFlagsFromString('--no-concurrent-array-buffer-sweeping');
  const collect: (options?: { readonly type: 'minor' }) => void = runInNewContext('gc');
  const bufferBytes = (): number => getHeapStatistics().external_memory;
  let liveBytes = bufferBytes();
  check = () => {
    liveBytes = Math.min(liveBytes, bufferBytes());
    if (bufferBytes() < liveBytes + bytesMax) return;
    // Most buffers die young, and that collection takes a millisecond.
    collect({ type: 'minor' });
    if (bufferBytes() < liveBytes + bytesMax / 2) return;
    collect();
    liveBytes = bufferBytes();
  };
}
