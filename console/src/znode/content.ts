import { isUtf8 } from 'node:buffer';
import { unzipSync } from 'node:zlib';
import type { Content } from '../api.ts';
import { messageOf } from '../wording.ts';
import { looksSecret, maskSecrets } from './secrets.ts';

export const UNZIPPED_BYTES_MAX = 4 * 1024 * 1024;

/** Undefined for binary data. */
export function textOf(data: Buffer | undefined): string | undefined {
  const text = data !== undefined && isUtf8(data) ? data.toString() : undefined;
  return text === undefined || /[^\P{Cc}\t\r\n]/u.test(text) ? undefined : text;
}

/** The data as the page gets it. Hidden secrets stay in the back end. */
export function toContent(path: string, data: Buffer, { revealsSecrets }: { revealsSecrets: boolean }): Content {
  const { unzipped, isTooLarge, damage } = unzip(data, UNZIPPED_BYTES_MAX);
  const text = (unzipped ?? data).toString();
  const masked = looksSecret(path) ? '' : maskSecrets(text);
  if (masked !== text && !revealsSecrets) {
    return { secrets: 'hidden', base64: textOf(unzipped ?? data) ? Buffer.from(masked).toString('base64') : '' };
  }
  return {
    secrets: masked === text ? 'none' : 'shown',
    base64: data.toString('base64'),
    ...(unzipped && { unzipped: unzipped.toString('base64') }),
    ...(isTooLarge && { unzipProblem: 'The unzipped data has more than 4 MB.' }),
    ...(damage && { unzipProblem: `The data can't be unzipped: ${damage}.` }),
  };
}

/** Returns an empty object for data that is neither gzip nor zlib. */
export function unzip(data: Buffer, bytesMax: number): { unzipped?: Buffer; isTooLarge?: true; damage?: string } {
  const isGzip = data[0] === 0x1f && data[1] === 0x8b;
  if (!isGzip && data[0] !== 0x78) return {};
  try {
    return { unzipped: unzipSync(data, { maxOutputLength: bytesMax }) };
  } catch (error) {
    if (Object(error).code === 'ERR_BUFFER_TOO_LARGE') return { isTooLarge: true };
    // The first byte of zlib data is also the letter x.
    return isGzip ? { damage: messageOf(error) } : {};
  }
}
