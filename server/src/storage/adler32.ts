/**
 * Adler-32 (RFC 1950, section 8.2): the checksum of log records and snapshots. Two sums modulo 65521, the largest prime
 * below 2^16: of the bytes, and of the first sum after each byte.
 */

const MODULUS = 65521;

/**
 * Bytes between two reductions. The sums start below 65521, so after n bytes of 255 the second one is at most
 * 65520·(n + 1) + 255·n·(n + 1)/2: below 2^31 for 3840 bytes, which keeps both sums small integers for the engine.
 */
const BLOCK_BYTES = 3840;

/** The low byte of each half of a word. */
const HALVES = 0x00ff_00ff;

/** The checksum of no bytes. */
export const ADLER32_EMPTY = 1;

/**
 * The checksum of `bytes`, unsigned 32-bit.
 * @param checksum the checksum of the bytes before them, to continue from
 */
export const adler32 = (bytes: Uint8Array, checksum: number = ADLER32_EMPTY): number =>
  adler32At(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length, checksum);

/** {@link adler32} of a part of a view. */
export function adler32At(view: DataView, start: number, length: number, checksum: number = ADLER32_EMPTY): number {
  let low = checksum & 0xffff;
  let high = checksum >>> 16;
  for (let at = start; at < start + length;) {
    const end = Math.min(at + BLOCK_BYTES, start + length);
    // Sixteen bytes a step, with two 16-bit sums in each number. `even` and `odd` sum the bytes by their index in a
    // word, and `earlier` sums the bytes before each word. A product adds both halves in its high half, with weights.
    for (; at + 16 <= end; at += 16) {
      let word = view.getInt32(at, true);
      let even = word & HALVES;
      let odd = (word >> 8) & HALVES;
      let earlier = even + odd;
      word = view.getInt32(at + 4, true);
      even += word & HALVES;
      odd += (word >> 8) & HALVES;
      earlier += even + odd;
      word = view.getInt32(at + 8, true);
      even += word & HALVES;
      odd += (word >> 8) & HALVES;
      earlier += even + odd;
      word = view.getInt32(at + 12, true);
      even += word & HALVES;
      odd += (word >> 8) & HALVES;
      const weighted = Math.imul(earlier, 0x4_0004) + Math.imul(even, 0x4_0002) + Math.imul(odd, 0x3_0001);
      high = (high + (low << 4) + (weighted >>> 16)) | 0;
      low = (low + (Math.imul(even + odd, 0x1_0001) >>> 16)) | 0;
    }
    for (; at < end; at++) {
      low += view.getUint8(at);
      high += low;
    }
    low %= MODULUS;
    high %= MODULUS;
  }
  return ((high << 16) | low) >>> 0;
}
