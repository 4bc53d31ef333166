import { isUtf8 } from 'node:buffer';
import { unzipSync } from 'node:zlib';
import type { Content } from '../api.ts';
import { messageOf } from '../wording.ts';
import { looksSecret, maskSecrets } from './secrets.ts';

const UNZIPPED_BYTES_MAX = 4 * 1024 * 1024;

/** Undefined for binary data. */
export function textOf(data: Buffer | undefined): string | undefined {
  const text = data !== undefined && isUtf8(data) ? data.toString() : undefined;
  return text === undefined || /[^\P{Cc}\t\r\n]/u.test(text) ? undefined : text;
}

/** The data as the page gets it. Hidden secrets stay in the back end. */
export function toContent(path: string, data: Buffer, { revealsSecrets }: { revealsSecrets: boolean }): Content {
  const { unzipped, ...problem } = unzip(data);
  const text = (unzipped ?? data).toString();
  const masked = looksSecret(path) ? '' : maskSecrets(text);
  if (masked !== text && !revealsSecrets) {
    return { secrets: 'hidden', base64: textOf(unzipped ?? data) ? Buffer.from(masked).toString('base64') : '' };
  }
  return {
    secrets: masked === text ? 'none' : 'shown',
    base64: data.toString('base64'),
    ...(unzipped && { unzipped: unzipped.toString('base64') }),
    ...problem,
  };
}

function unzip(data: Buffer): { unzipped?: Buffer; unzipProblem?: string } {
  const isGzip = data[0] === 0x1f && data[1] === 0x8b;
  if (!isGzip && data[0] !== 0x78) return {};
  try {
    return { unzipped: unzipSync(data, { maxOutputLength: UNZIPPED_BYTES_MAX }) };
  } catch (error) {
    if (Object(error).code === 'ERR_BUFFER_TOO_LARGE') return { unzipProblem: 'The unzipped data has more than 4 MB.' };
    // The first byte of zlib data is also the letter x.
    return isGzip ? { unzipProblem: `The data can't be unzipped: ${messageOf(error)}.` } : {};
  }
}
