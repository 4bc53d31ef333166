/** The command line of `npm run bench -- day`. */
import { parseArgs } from 'node:util';
import { EVENT_NAMES } from './events.ts';
import { KILL_NAMES } from './kills.ts';
import type { Lineup } from './lineup.ts';
import { STOP_NAMES } from './stops.ts';
import { SYSTEMS } from './system.ts';

const ALL_EVENTS = [...EVENT_NAMES, ...STOP_NAMES, ...KILL_NAMES];
const SLOW_SERVERS = ['all', 'leader', 'follower'] as const;
export type SlowServers = (typeof SLOW_SERVERS)[number];

export const USAGE = `npm run bench -- day [options]
  --runs N        repeats everything (1)
  --events A,B    of ${ALL_EVENTS.join(', ')} (all)
  --systems A,B   of ${SYSTEMS.join(', ')} (both; ours with --apache or --mixed)
  --apache        runs Apache's servers instead of ours: Debian's, or those in JAVA_CLASS_PATH
  --mixed         runs both kinds in one ensemble: two of Apache's in odd runs, and two of ours in even ones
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
      mixed: flag,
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
  if (values.apache && values.mixed) throw new Error('choose either --apache or --mixed');
  const lineup: Lineup = values.apache ? 'apache' : values.mixed ? 'mixed' : 'ours';
  if (lineup !== 'ours' && values.overload) throw new Error('--overload runs only on our servers');
  const systems = toChoices('systems', values.systems ?? (lineup === 'ours' ? 'ours,redis' : 'ours'), SYSTEMS);
  return {
    help: values.help,
    runs: toCount('runs', values.runs),
    events: toChoices('events', values.events, ALL_EVENTS),
    systems: [...new Set(systems)],
    lineup,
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
