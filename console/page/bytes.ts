export function fromBase64(base64: string): Uint8Array {
  const binary = atob(base64);
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

export const toBase64 = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));

export const toText = (bytes: Uint8Array): string => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);

/** The text of a chosen file, without a byte order mark. */
export function fileText(bytes: Uint8Array): string {
  try {
    // UTF-16 has a zero byte beside each ASCII character.
    if (!bytes.includes(0)) return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    // Each browser has its own message, and none has the remedy.
  }
  throw new Error('The file is not UTF-8. Save it as UTF-8, not as UTF-16 or Latin-1.');
}

export const isBinary = (text: string): boolean => /[^\P{Cc}\t\r\n]|\uFFFD/u.test(text);

export const toHex = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');

export function fromHex(text: string): Uint8Array {
  const digits = text.replace(/\s/g, '');
  if (/[^0-9a-f]/i.test(digits) || digits.length % 2 === 1) throw new Error('Hex data needs two digits for each byte.');
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

export function hexDump(bytes: Uint8Array): string {
  return Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) => {
    const row = bytes.subarray(line * 16, line * 16 + 16);
    const letters = Array.from(row, (byte) => String.fromCharCode(byte))
      .join('')
      .replace(/[^ -~]/g, '.');
    return `${(line * 16).toString(16).padStart(8, '0')}  ${toHex(row).padEnd(47)}  ${letters}`;
  }).join('\n');
}

const DEPTH_MAX = 30;

/** Undefined unless the text is a JSON object or array. Keeps the tokens, because parsing would round 64-bit numbers. */
export function indentJson(text: string): string | undefined {
  try {
    if (!(JSON.parse(text) instanceof Object)) return undefined;
  } catch {
    return undefined;
  }
  let depth = 0;
  const newLine = (step: number): string => {
    depth += step;
    return `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`;
  };
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[[\]{},:]|\s+/g, (token) => {
    if (token === '{' || token === '[') return token + newLine(1);
    if (token === '}' || token === ']') return newLine(-1) + token;
    if (token === ',') return token + newLine(0);
    return token === ':' ? ': ' : token.trim();
  });
}
