/** Starts `relay-process.ts`, which gives the loopback the delays of a network. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

export interface Delays {
  /** For all that a server sends. */
  readonly tripMs: number;
  /** For each write of a ZooKeeper client, and what follows it. That imitates a slow sync. */
  readonly syncMs?: number;
}

export interface Relay extends Disposable {
  /** The port that leads to one of the relayed ports. */
  portFor(port: number): number;
}

/** Far longer than a disk sync, so that the time of a call counts its round trips, however busy the machine is. */
export const ROUND_TRIP_MS = 40;

export async function startRelay(ports: readonly number[], { tripMs, syncMs = 0 }: Delays): Promise<Relay> {
  const program = fileURLToPath(new URL('relay-process.js', import.meta.url));
  const relay = spawn(process.execPath, [program, ...[tripMs, syncMs, ...ports].map(String)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [line] = await once(relay.stdout, 'data');
  const own: number[] = JSON.parse(`${line}`);
  return { portFor: (port) => own[ports.indexOf(port)] ?? port, [Symbol.dispose]: () => void relay.kill() };
}
