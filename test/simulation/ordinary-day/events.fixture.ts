/** What happens to the servers and connections on an ordinary day, and how long calls and watches may pause for it. */
import type { Day } from './day.fixture.ts';

export interface DayEvent {
  readonly name: string;
  readonly pauseMsMax: number;
  /** On servers without leases. Default: the same. */
  readonly provenPauseMsMax?: number;
  /** Default: three. */
  readonly servers?: number;
  /** Resolves when every server serves again. */
  readonly happen: (day: Day) => Promise<void>;
}

export const EVENTS: readonly DayEvent[] = [
  {
    name: 'a rolling restart',
    pauseMsMax: 1000,
    async happen(day) {
      const { names } = day.ensemble;
      const first = day.between([0, names.length - 1]);
      for (const name of [...names.slice(first), ...names.slice(0, first)]) {
        await restart(day, name, 'stop', day.between([200, 2000]));
        await day.pass(day.between([1000, 2000]));
      }
    },
  },
  {
    name: 'the leader is killed',
    pauseMsMax: 1000,
    happen: (day) => restart(day, day.serverThatIs('leader'), 'kill', day.between([200, 8000])),
  },
  {
    name: 'a connection is dropped',
    pauseMsMax: 1000,
    happen: async (day) => day.world.network.resetConnections(day.pick(day.instances).name),
  },
  {
    name: 'a single server is away for 2 s',
    pauseMsMax: 3500,
    servers: 1,
    happen: (day) => restart(day, 's1', day.pick(['stop', 'kill'] as const), 2000),
  },
  {
    name: 'a follower freezes',
    pauseMsMax: 6000,
    provenPauseMsMax: 7000,
    happen: (day) => freeze(day, day.serverThatIs('follower')),
  },
  {
    name: 'the leader freezes',
    pauseMsMax: 6000,
    provenPauseMsMax: 15_000,
    happen: (day) => freeze(day, day.serverThatIs('leader')),
  },
  {
    name: "a proxy closes only the server's side",
    pauseMsMax: 6000,
    async happen(day) {
      day.pick(day.instances).proxy.close('server');
      await day.pass(6000);
    },
  },
  {
    name: "a proxy closes only the client's side",
    pauseMsMax: 1000,
    async happen(day) {
      day.pick(day.instances).proxy.close('client');
      // The server must not end the session with the connection that it still has.
      await day.pass(20_000);
    },
  },
];

async function restart(day: Day, name: string, how: 'stop' | 'kill', awayMs: number): Promise<void> {
  day.ensemble[how](name);
  await day.pass(awayMs);
  day.ensemble.start(name);
  await day.untilAllServe();
}

/** For less than a tick, or for longer than a session. */
async function freeze(day: Day, name: string): Promise<void> {
  const process = day.world.running(name);
  if (process === undefined) throw new Error(`${name} does not run`);
  day.world.freeze(process);
  await day.pass(day.between([500, 25_000]));
  day.world.thaw(process);
  // It may still believe in its old role.
  await day.pass(1000);
  await day.untilAllServe();
}
