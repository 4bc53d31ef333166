/** Above this size, blocks stop growing. */
const BLOCK_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Allocates zeroed memory that lives as long as a tree, from blocks that double in size. V8 starts a full collection
 * for every few megabytes of new buffers, but only one for a large buffer. The system commits only the written part.
 */
export class Arena {
  #rest: Buffer = Buffer.alloc(0);
  #allocatedBytes = 0;

  allocate(length: number): Buffer {
    if (length > this.#rest.length) {
      this.#rest = Buffer.alloc(Math.max(length, Math.min(this.#allocatedBytes, BLOCK_BYTES_MAX)));
    }
    const bytes = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    this.#allocatedBytes += length;
    return bytes;
  }
}
