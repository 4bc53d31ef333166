/** The command line of `npm run bench -- day`. */
import { parseArgs } from 'node:util';
import { EVENT_NAMES } from './events.ts';
import { KILL_NAMES } from './kills.ts';
import { STOP_NAMES } from './stops.ts';
import { SYSTEMS } from './system.ts';

const ALL_EVENTS = [...EVENT_NAMES, ...STOP_NAMES, ...KILL_NAMES];
const SLOW_SERVERS = ['all', 'leader', 'follower'] as const;
export type SlowServers = (typeof SLOW_SERVERS)[number];

export const USAGE = `npm run bench -- day [options]
  --runs N        repeats everything (1)
  --events A,B    of ${ALL_EVENTS.join(', ')} (all)
  --systems A,B   of ${SYSTEMS.join(', ')} (recommended,redis)
  --apache        runs Apache's servers instead of ours: Debian's, or those in JAVA_CLASS_PATH;
                  --systems is then recommendedForApache,recommended by default
  --defaults      connects with the released defaults instead of recommended
  --kills N       how often ${KILL_NAMES.join(' and ')} kill a leader that has a crashFolder (50)
  --tail S        seconds to keep counting after the service has recovered (2)
  --verbose       prints each loss, error and change of connection, with its time

npm run bench -- day --overload [options]
  --runs N        repeats everything (1)
  --clients N     clients, each with a lock (72)
  --depth N       writes that each client keeps in flight (50)
  --stalls A,B    seconds for which servers stall, again and again (0,1,2.5,4)
  --slow A,B      the servers that stall, of ${SLOW_SERVERS.join(', ')} (all)
  --seconds S     the least duration of each case (15)`;

export type Options = ReturnType<typeof readOptions>;

/** @throws Error with a message for the user */
export function readOptions(args: string[]) {
  const text = (value: string) => ({ type: 'string', default: value }) as const;
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseArgs({
    args,
    options: {
      help: flag,
      runs: text('1'),
      events: text(ALL_EVENTS.join()),
      systems: { type: 'string' },
      apache: flag,
      defaults: flag,
      kills: text('50'),
      tail: text('2'),
      verbose: flag,
      overload: flag,
      clients: text('72'),
      depth: text('50'),
      stalls: text('0,1,2.5,4'),
      slow: text('all'),
      seconds: text('15'),
    },
  });
  if (values.apache && values.overload) {
    throw new Error("--overload can't run with --apache: without proveLease, its two policies act alike there");
  }
  const defaultSystems = values.apache ? 'recommendedForApache,recommended' : 'recommended,redis';
  const systems = toChoices('systems', values.systems ?? defaultSystems, SYSTEMS);
  return {
    help: values.help,
    runs: toCount('runs', values.runs),
    events: toChoices('events', values.events, ALL_EVENTS),
    systems: [...new Set(systems.map((system) => (values.defaults && system === 'recommended' ? 'defaults' : system)))],
    make: values.apache ? ('Apache ZooKeeper' as const) : ('ours' as const),
    kills: toCount('kills', values.kills),
    tailMs: toMs('tail', values.tail),
    verbose: values.verbose,
    overload: values.overload,
    clients: toCount('clients', values.clients),
    depth: toCount('depth', values.depth),
    stallsMs: values.stalls.split(',').map((stall) => toMs('stalls', stall)),
    slow: toChoices('slow', values.slow, SLOW_SERVERS),
    durationMs: 1000 * toCount('seconds', values.seconds),
  };
}

function toChoices<T extends string>(option: string, list: string, known: readonly T[]): T[] {
  return list.split(',').map((name) => {
    const choice = known.find((each) => each === name);
    if (choice === undefined) throw new Error(`--${option}: "${name}" is none of ${known.join(', ')}`);
    return choice;
  });
}

function toCount(option: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${option}: "${text}" is not a positive integer`);
  return Number(text);
}

function toMs(option: string, seconds: string): number {
  if (!/^\d+(\.\d+)?$/.test(seconds)) throw new Error(`--${option}: "${seconds}" is not a number of seconds`);
  return 1000 * Number(seconds);
}
