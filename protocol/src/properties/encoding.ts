/** A configuration file as text. */
export interface ConfigText {
  readonly text: string;
  /** The bytes decoded as ISO-8859-1, as Apache ZooKeeper reads them, if that gives a different text. */
  readonly inLatin1: string | undefined;
}

/**
 * Decodes a configuration file in the encodings that editors write: UTF-8 or UTF-16, with a byte-order mark or without,
 * and otherwise ISO-8859-1. Apache ZooKeeper always reads ISO-8859-1, and can't read UTF-16.
 */
export function decodeConfig(bytes: Uint8Array): ConfigText {
  const wide = new Map([
    ['fffe', 'utf-16le'],
    ['feff', 'utf-16be'],
  ]).get(Buffer.from(bytes.subarray(0, 2)).toString('hex'));
  // A configuration starts with an ASCII character.
  const encoding = wide ?? (bytes[1] === 0 ? 'utf-16le' : bytes[0] === 0 ? 'utf-16be' : undefined);
  if (encoding !== undefined) return { text: new TextDecoder(encoding).decode(bytes), inLatin1: undefined };
  const inLatin1 = Buffer.from(bytes).toString('latin1');
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    return { text, inLatin1: text === inLatin1 ? undefined : inLatin1 };
  } catch {
    // Not UTF-8: an older editor has written it.
    return { text: inLatin1, inLatin1: undefined };
  }
}
