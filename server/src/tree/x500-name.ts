/** The ids that an ACL accepts under the scheme `x509`: the texts that Java's `X500Principal` parses (RFC 1779 and 2253). */

const KEYWORD =
  'CN|C|L|ST?|O|OU|T|IP|STREET|DC|DNQ|DNQUALIFIER|SURNAME|GIVENNAME|INITIALS|GENERATION|EMAIL|EMAILADDRESS|UID|SERIALNUMBER';
const TYPE = String.raw`\s*(?:${KEYWORD}|(?:OID\.)?[0-2](?:\.\d+)+)\s*`;
const ESCAPE = String.raw`\\(?:[0-9a-f]{2}|[,=+<>#;"\\ \n])`;
const QUOTED = String.raw`"(?:[^"\\]|${ESCAPE})*"[ \n]*`;
const BARE = String.raw`(?![# \n])(?:[^,+;<>"\\]|${ESCAPE})*`;
const ATTRIBUTE = new RegExp(`${TYPE}=[ \n]*(?:#((?:[0-9a-f]{2})+)|${QUOTED}|${BARE})([,;+]|$)`, 'iy');

/** No connection can have a longer identity. */
const LENGTH_MAX = 16 * 1024;

export function isX500Name(text: string): boolean {
  if (text === '') return true;
  if (text.length > LENGTH_MAX) return false;
  ATTRIBUTE.lastIndex = 0;
  for (;;) {
    const [, hex, separator] = ATTRIBUTE.exec(text) ?? [];
    if (separator === undefined || (hex !== undefined && !isOneDerValue(Buffer.from(hex, 'hex')))) return false;
    if (separator === '') return true;
  }
}

function isOneDerValue(bytes: Buffer): boolean {
  const [, first = 0, second = 0, third = 0] = bytes;
  if (first === 0x81) return bytes.length === 3 + second;
  if (first === 0x82) return bytes.length === 4 + second * 256 + third;
  return first < 0x80 && bytes.length === 2 + first;
}
