/**
 * Text that people write is UTF-8. A comment may hold any bytes, so decoding never fails. Instead, each reader checks
 * what it uses with `isMisread`, and throws its own error with the place and `NOT_UTF8`.
 */

/** Drops a byte order mark. A byte that is not UTF-8 becomes U+FFFD. */
export const decodeText = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Whether decoded text was in another encoding. UTF-16 has a zero byte beside each ASCII character. */
export const isMisread = (text: string): boolean => text.includes('\ufffd') || text.includes('\0');

/** Follows the file and the line. It quotes nothing, because the text may be a secret. */
export const NOT_UTF8 =
  'the text is not UTF-8: save the file as UTF-8, not as UTF-16 or Latin-1, and retype any damaged character';
