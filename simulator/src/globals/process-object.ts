/** The global `process`: environment, arguments, signals and exit. */
import os from 'node:os';
import { type Guest, outsideGuests, type Parent, PORTS } from '../guest/guest.ts';
import { wrap, wrapProperty } from './wrap.ts';

/** The symbols hold what our client keeps once for each process. */
const PROPERTIES = [
  'env',
  'argv',
  'pid',
  PORTS,
  Symbol.for('zookeeper-client-ts.closeOnSignals'),
  Symbol.for('curator-ts.latest-error'),
  Symbol.for('curator-ts.started-schedules'),
  Symbol.for('curator-ts.unprinted-losses'),
];
const CHAINED = [
  'on',
  'once',
  'off',
  'addListener',
  'prependListener',
  'prependOnceListener',
  'removeListener',
] as const;
const QUERIES = ['listeners', 'rawListeners', 'listenerCount', 'eventNames'] as const;

/** Unwinds the stack of a process that has exited. Nobody reports it, because its process is dead. */
class ProcessExit extends Error {}

export function wrapProcessObject(): void {
  for (const name of PROPERTIES) {
    wrapProperty(process, name, {
      get: (guest) => guest.properties[name],
      set: (guest, value) => {
        guest.properties[name] = value;
      },
    });
  }
  for (const name of [...CHAINED, 'removeAllListeners'] as const) {
    wrap(process, name, ({ events }, { args }) => {
      Reflect.apply(events[name], events, args);
      return process;
    });
  }
  for (const name of QUERIES) wrap(process, name, ({ events }, { args }) => Reflect.apply(events[name], events, args));
  // Node itself emits the other events, such as `unhandledRejection`, in the context of the code that caused them.
  wrap(process, 'emit', ({ events }, { args, real }) =>
    String(args[0]).startsWith('SIG') ? Reflect.apply(events.emit, events, args) : real(),
  );
  // A warning is usually given once in the life of the real process. In the story, it would make the runs differ.
  wrap(process, 'emitWarning', (_guest, { real }) => outsideGuests(real));
  wrap(process, 'exit', (guest, { args: [code] }) => {
    parentOf(guest, 'process.exit').exit(guest, Number(code ?? process.exitCode ?? guest.exitCode ?? 0));
    throw new ProcessExit(`${guest.name} has exited`);
  });
  // Nest calls it if a module can't be set up. It would end the test runner.
  wrap(process, 'abort', (guest) => {
    parentOf(guest, 'process.abort').onAborted(guest);
    throw new ProcessExit(`${guest.name} has aborted`);
  });
  wrap(process, 'kill', (guest, { args: [pid, signal = 'SIGTERM'] }) => {
    if (pid !== guest.properties.pid) {
      throw guest.refuse('signals another process', 'Use the methods of what world.process returns.');
    }
    const name = Object.entries(os.constants.signals).find((entry) => entry.includes(signal as string))?.[0];
    if (name !== undefined) parentOf(guest, 'process.kill').signal(guest, name);
    return true;
  });
  wrap(os, 'hostname', (guest) => guest.name);
}

function parentOf(guest: Guest, call: string): Parent {
  if (guest.parent === undefined) throw guest.refuse(`calls ${call}`, 'Only the code of a world.process may end.');
  return guest.parent;
}

/** Runs code while `process.env` is an object that follows its reader. `import { env }` keeps what it finds then. */
export function withFollowingEnv(code: () => void): void {
  const real = process.env;
  const current = (): NodeJS.ProcessEnv => (process.env === following ? real : process.env);
  const following: NodeJS.ProcessEnv = new Proxy(real, {
    get: (_real, name) => Reflect.get(current(), name),
    set: (_real, name, value) => Reflect.set(current(), name, value),
    has: (_real, name) => Reflect.has(current(), name),
    deleteProperty: (_real, name) => Reflect.deleteProperty(current(), name),
    ownKeys: () => Reflect.ownKeys(current()),
    getOwnPropertyDescriptor: (_real, name) => Reflect.getOwnPropertyDescriptor(current(), name),
  });
  process.env = following;
  try {
    code();
  } finally {
    process.env = real;
  }
}
