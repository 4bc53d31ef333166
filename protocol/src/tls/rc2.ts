/**
 * RC2 decryption (RFC 2268), for the PKCS12 files of Java 8 and OpenSSL 1. Node has the cipher only if it was started with
 * OpenSSL's legacy provider.
 */

const BLOCK_BYTES = 8;
/** By how many bits a mixing round rotates each of a block's four words. */
const ROTATIONS = [1, 2, 3, 5];

/** PITABLE of section 2, a permutation of all bytes. */
const PERMUTATION = Buffer.from(
  'd978f9c419ddb5ed28e9fd794aa0d89dc67e37832b76538e624c6488448bfba2' +
    '179a59f587b34f1361456d8d09817d32bd8f40eb86b77b0bf09521225c6b4e82' +
    '54d66593ce60b21c7356c014a78cf1dc1275ca1f3bbee4d1423dd430a33cb626' +
    '6fbf0eda4669075727f21d9bbc944303f811c7f690ef3ee706c3d52fc8661ed7' +
    '08e8eade8052eef784aa72ac354d6a2a961ad2715a1549744b9fd05e0418a4ec' +
    'c2e0416e0f51cbcc2491af50a1f47039997c3a8523b8b47afc02365b25559731' +
    '2d5dfa98e38a92ae05df2910676cbac9d300e6cfe19ea82c6316013f58e289a9' +
    '0d38341bab33ffb0bb480c5fb9b1cd2ec5f3db47e5a59c770aa62068fe7fc1ad',
  'hex',
);

/** Decrypts in CBC mode, and removes the padding of RFC 8018. Undefined if that is wrong, as it mostly is with a wrong key. */
export function decryptRc2Cbc({ key, iv }: { key: Buffer; iv: Buffer }, data: Buffer): Buffer | undefined {
  if (data.length % BLOCK_BYTES !== 0) return undefined;
  const expanded = expandKey(key, key.length * 8);
  const plain = Buffer.from(data);
  for (let at = 0; at < plain.length; at += BLOCK_BYTES) decryptBlock(expanded, plain.subarray(at, at + BLOCK_BYTES));
  for (const [at, byte] of plain.entries()) {
    plain[at] = byte ^ (at < BLOCK_BYTES ? iv.readUInt8(at) : data.readUInt8(at - BLOCK_BYTES));
  }
  const padding = plain.at(-1) ?? 0;
  const isPadded = padding > 0 && padding <= BLOCK_BYTES && plain.subarray(-padding).every((byte) => byte === padding);
  return isPadded ? plain.subarray(0, -padding) : undefined;
}

/** Section 2: 64 words, little endian, that depend on only `effectiveBits` bits. */
export function expandKey(key: Buffer, effectiveBits: number): Buffer {
  const expanded = Buffer.alloc(128);
  const byteAt = (index: number): number => expanded.readUInt8(index);
  const permute = (value: number): number => PERMUTATION.readUInt8(value & 0xff);
  key.copy(expanded);
  for (let at = key.length; at < 128; at++) expanded[at] = permute(byteAt(at - 1) + byteAt(at - key.length));
  const effectiveBytes = Math.ceil(effectiveBits / 8);
  const cut = 128 - effectiveBytes;
  expanded[cut] = permute(byteAt(cut) & (0xff >> (8 * effectiveBytes - effectiveBits)));
  for (let at = cut - 1; at >= 0; at--) expanded[at] = permute(byteAt(at + 1) ^ byteAt(at + effectiveBytes));
  return expanded;
}

/** Section 4, in place: undoes 16 mixing rounds, and the mashing rounds that follow the fifth and the eleventh. */
export function decryptBlock(expanded: Buffer, block: Buffer): void {
  const keyWord = (index: number): number => expanded.readUInt16LE(2 * (index & 63));
  const word = (index: number): number => block.readUInt16LE(2 * (index & 3));
  const setWord = (index: number, value: number): number => block.writeUInt16LE(value & 0xffff, 2 * index);
  for (let round = 15; round >= 0; round--) {
    for (let at = 3; at >= 0; at--) {
      const bits = ROTATIONS[at] ?? 0;
      const rotated = (word(at) >> bits) | (word(at) << (16 - bits));
      setWord(at, rotated - keyWord(4 * round + at) - (word(at - 1) & word(at - 2)) - (~word(at - 1) & word(at - 3)));
    }
    if (round !== 11 && round !== 5) continue;
    for (let at = 3; at >= 0; at--) setWord(at, word(at) - keyWord(word(at - 1)));
  }
}
