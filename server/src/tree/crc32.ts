/**
 * CRC-32 as in zlib (polynomial 0xedb88320, reflected): the checksum of one znode in the digest of the tree. Eight bytes
 * a step ("slicing by eight"): table n says what a byte does to the remainder n bytes later.
 */

const POLYNOMIAL = 0xedb8_8320;
/** Eight tables of 256 entries. */
const TABLES = makeTables();

const lookUp = (table: number, byte: number): number => TABLES[(table << 8) | (byte & 0xff)] as number;

/**
 * The checksum of `length` bytes, as a signed 32-bit number; `>>> 0` makes it unsigned.
 * @param checksum the checksum of the bytes before them, to continue from
 */
export function crc32(view: DataView, start: number, length: number, checksum = 0): number {
  let crc = ~checksum;
  let at = start;
  const end = start + length;
  for (; at + 8 <= end; at += 8) {
    const low = crc ^ view.getInt32(at, true);
    const high = view.getInt32(at + 4, true);
    crc = lookUp(3, high) ^ lookUp(2, high >> 8) ^ lookUp(1, high >> 16) ^ lookUp(0, high >> 24);
    crc ^= lookUp(7, low) ^ lookUp(6, low >> 8) ^ lookUp(5, low >> 16) ^ lookUp(4, low >> 24);
  }
  if (at + 4 <= end) {
    const word = crc ^ view.getInt32(at, true);
    crc = lookUp(3, word) ^ lookUp(2, word >> 8) ^ lookUp(1, word >> 16) ^ lookUp(0, word >> 24);
    at += 4;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ lookUp(0, crc ^ view.getUint8(at));
  return ~crc;
}

function makeTables(): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let at = 0; at < tables.length; at++) {
    let crc = at < 256 ? at : (tables[at - 256] as number);
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    tables[at] = crc;
  }
  return tables;
}
