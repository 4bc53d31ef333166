/**
 * The znode of a lock, job or key whose name may hold any character. Readable names stay as they are:
 *
 *     znode-name = "%"                              ; the empty name
 *                / *( character / "%" 2HEX / "%u" 4HEX )
 *
 * Escaped are `%`, `/`, the UTF-16 units that ZooKeeper refuses in a path, and the dots of the names `.` and `..`.
 */

// biome-ignore lint/suspicious/noControlCharactersInRegex: ZooKeeper refuses them
const ESCAPED = /[%/\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/g;

export function toZnodeName(name: string): string {
  if (name === '') return '%';
  const escaped = name === '.' || name === '..' ? /\./g : ESCAPED;
  if (name.search(escaped) < 0) return name;
  return name.replace(escaped, (unit) => {
    const hex = unit.charCodeAt(0).toString(16).toUpperCase();
    return hex.length > 2 ? `%u${hex}` : `%${hex.padStart(2, '0')}`;
  });
}

/** Undefined if no name has such a znode. */
export function fromZnodeName(znodeName: string): string | undefined {
  const toUnit = (_escape: string, long?: string, short?: string) =>
    String.fromCharCode(Number.parseInt(long ?? short ?? '', 16));
  const name = znodeName === '%' ? '' : znodeName.replace(/%(?:u([0-9A-F]{4})|([0-9A-F]{2}))/g, toUnit);
  return toZnodeName(name) === znodeName ? name : undefined;
}
