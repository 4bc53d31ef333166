/** Addresses and networks in ACL entries of the scheme `ip`. */

export interface Network {
  /** 4 or 16. */
  readonly bytes: readonly number[];
  /** How many leading bits count. */
  readonly bits: number;
}

/** An address, or an address, a slash and a number of bits. */
export function parseNetwork(text: string): Network | undefined {
  const slash = text.indexOf('/');
  const bytes = parseAddress(slash < 0 ? text : text.slice(0, slash));
  if (bytes === undefined) return undefined;
  if (slash < 0) return { bytes, bits: bytes.length * 8 };
  const bits = text.slice(slash + 1);
  return /^\d{1,3}$/.test(bits) && Number(bits) <= bytes.length * 8 ? { bytes, bits: Number(bits) } : undefined;
}

/**
 * The 4 or 16 bytes of a numeric address. An IPv4 address that is mapped to IPv6 (`::ffff:10.0.0.1`) is treated as
 * IPv4, and a zone (`fe80::1%eth0`) is removed.
 */
export function parseAddress(text: string): readonly number[] | undefined {
  if (!text.includes(':')) return parseIpv4(text);
  const zone = text.indexOf('%');
  const bytes = parseIpv6(zone < 0 ? text : text.slice(0, zone));
  const isMapped = bytes?.every((byte, i) => i >= 12 || byte === (i < 10 ? 0 : 0xff));
  return isMapped ? bytes?.slice(12) : bytes;
}

/** Without a regular expression or substrings: one request may hold 40,000 addresses. */
function parseIpv4(text: string): number[] | undefined {
  const bytes = [0, 0, 0, 0];
  let index = 0;
  let digits = 0;
  for (let at = 0; at < text.length; at++) {
    if (text[at] === '.') {
      if (digits === 0 || ++index > 3) return undefined;
      digits = 0;
      continue;
    }
    const digit = text.charCodeAt(at) - ZERO;
    const byte = (bytes[index] ?? 0) * 10 + digit;
    if (digit < 0 || digit > 9 || ++digits > 3 || byte > 255) return undefined;
    bytes[index] = byte;
  }
  return index === 3 && digits > 0 ? bytes : undefined;
}

const ZERO = 48;

/** Six groups of four digits, and an IPv4 address. */
const IPV6_LENGTH_MAX = 45;

function parseIpv6(text: string): number[] | undefined {
  if (text.length > IPV6_LENGTH_MAX) return undefined;
  const halves = text.split('::');
  if (halves.length > 2) return undefined;
  const parsed = halves.map((half, i) => (half === '' ? [] : parseGroups(half, i === halves.length - 1)));
  const [head, tail] = parsed;
  if (head === undefined) return undefined;
  if (halves.length === 1) return head.length === 16 ? head : undefined;
  // "::" stands for at least one group of zeros.
  if (tail === undefined || head.length + tail.length > 14) return undefined;
  return [...head, ...new Array<number>(16 - head.length - tail.length).fill(0), ...tail];
}

/** Groups of four hex digits between colons; the last may be an IPv4 address in place of two. */
function parseGroups(text: string, mayEndInIpv4: boolean): number[] | undefined {
  const groups = text.split(':');
  const bytes: number[] = [];
  for (const [i, group] of groups.entries()) {
    if (/^[0-9a-fA-F]{1,4}$/.test(group)) {
      const value = Number.parseInt(group, 16);
      bytes.push(value >> 8, value & 0xff);
      continue;
    }
    const embedded = mayEndInIpv4 && i === groups.length - 1 ? parseIpv4(group) : undefined;
    if (embedded === undefined) return undefined;
    for (const byte of embedded) bytes.push(byte);
  }
  return bytes;
}

/** Equal for all addresses of one network. IPv4 is never in a network of IPv6. */
export function networkKey({ bytes, bits }: Network): string | number {
  if (bytes.length === 4) {
    const address = bytes.reduce((sum, byte) => sum * 256 + byte);
    return bits * 2 ** 32 + (bits === 0 ? 0 : address >>> (32 - bits));
  }
  const masked = bytes.map((byte, i) => byte & (0xff00 >> Math.min(Math.max(bits - i * 8, 0), 8)));
  return Buffer.from([bits, ...masked]).toString('latin1');
}
