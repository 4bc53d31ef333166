/** `console` and the standard streams. What a guest prints goes into the story. */
import { Console } from 'node:console';
import { Writable } from 'node:stream';
import type { Guest } from '../guest/guest.ts';
import { realProcess } from '../machine/real-process.ts';
import { type Call, functionsOf, wrap } from './wrap.ts';

const consoles = new WeakMap<Guest, object>();

export function wrapOutput(): void {
  for (const name of functionsOf(Console.prototype)) {
    wrap(console, name, (guest, { args }) => Reflect.get(consoleOf(guest), name)(...args));
  }
  for (const stream of [process.stdout, process.stderr]) {
    wrap(stream, 'write', (guest, { args }) => {
      guest.print(toBytes(args[0]).toString());
      callBack(args);
      return true;
    });
  }
}

function consoleOf(guest: Guest): object {
  let found = consoles.get(guest);
  if (found === undefined) {
    const stdout = new Writable({
      write: (bytes, _encoding, done) => {
        guest.print(String(bytes));
        done();
      },
    });
    found = new Console({ stdout, colorMode: false, ignoreErrors: false });
    consoles.set(guest, found);
  }
  return found;
}

/** Whether a call of `fs` writes to a standard stream by its descriptor, as pino does. */
export const isPrinting = ({ args: [descriptor] }: Call): boolean => descriptor === 1 || descriptor === 2;

/** Does what `fs.write` and its relatives do for a standard stream. */
export function printToDescriptor(guest: Guest, { args }: Call): number | undefined {
  const [, data, offset, length] = args;
  let bytes = toBytes(data);
  if (typeof data !== 'string' && typeof offset === 'number') {
    bytes = bytes.subarray(offset, typeof length === 'number' ? offset + length : undefined);
  }
  guest.print(bytes.toString());
  return callBack(args, bytes.length, data) ? undefined : bytes.length;
}

/** The callback comes within the event. A logger may be shared, and must not stay busy when its process is killed. */
function callBack(args: readonly unknown[], ...results: unknown[]): boolean {
  const callback = args.at(-1);
  if (typeof callback === 'function') realProcess.nextTick(callback, null, ...results);
  return typeof callback === 'function';
}

function toBytes(data: unknown): Buffer {
  if (Array.isArray(data)) return Buffer.concat(data.map(toBytes));
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  return Buffer.from(typeof data === 'string' ? data : '');
}
