/**
 * The data of znodes as text: in base64, and as a hex dump in the format of Apache ZooKeeper 3.9, which uses Netty's.
 */

import { CommandError } from './command-error.ts';

const ROW_BYTES = 16;
const RULER = '+-------------------------------------------------+';

/** Ignores whitespace, such as line ends in a file. @throws CommandError for invalid base64 */
export function fromBase64(text: string): Buffer {
  const digits = text.replace(/\s/g, '');
  const data = Buffer.from(digits, 'base64');
  // Node leaves out what it can't read.
  const read = data.toString('base64');
  if (digits !== read && digits !== read.replace(/=+$/, '')) throw new CommandError('the data are not in base64');
  return data;
}

/** Rows of 16 bytes: their offset, the bytes in hex, and as ASCII. Nothing for no data. */
export function hexDump(data: Uint8Array): string[] {
  if (data.length === 0) return [''];
  const rows: string[] = [];
  for (let at = 0; at < data.length; at += ROW_BYTES) {
    const row = Buffer.from(data.subarray(at, at + ROW_BYTES));
    const hex = [...row].map((byte) => ` ${byte.toString(16).padStart(2, '0')}`).join('');
    const text = row.toString('latin1').replace(/[^ -~]/g, '.');
    rows.push(`|${at.toString(16).padStart(8, '0')}|${hex.padEnd(48)} |${text.padEnd(ROW_BYTES)}|`);
  }
  const numbers = Array.from({ length: ROW_BYTES }, (_, at) => `  ${at.toString(16)}`).join('');
  return [
    `         ${RULER}`,
    `         |${numbers} |`,
    `+--------${RULER}----------------+`,
    ...rows,
    `+--------${RULER}----------------+`,
  ];
}
