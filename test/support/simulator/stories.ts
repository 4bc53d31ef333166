/**
 * A story is the fault profile of one simulated run. Most runs mix all faults; some target states that chance rarely
 * reaches.
 */
import { type Epoch, makeZxid, toEpoch, type Zxid } from 'zookeeper-protocol-ts';
import { Database } from '../../../server/src/database.ts';
import { snapshotOf } from '../../../server/src/storage/snapshot.fixture.ts';
import type { SeededRandom } from '../../../simulator/src/machine/random.ts';
import type { StoryFaults } from './faults.ts';

export interface Story extends StoryFaults {
  readonly name: string;
  readonly snapCount?: number;
  readonly commitLogCount?: number;
  /** The files on every server's disk at its first start. */
  readonly files?: ReadonlyMap<string, Uint8Array>;
  /** The end of that history. */
  readonly lastZxid?: Zxid;
  /** An epoch ends with the transaction of this number. */
  readonly counterMax?: number;
  /** How often a client goes to another server. */
  readonly moveRate?: number;
}

const EVERYTHING: Story = { name: 'everything' };
const DIRECTED_RATE = 0.25;

/** The last counter of an epoch: 2³² − 2. */
const COUNTER_END = 0xffff_fffe;
const FIRST_EPOCH: Epoch = toEpoch(1);

/** The names of all stories. */
export const STORIES: readonly string[] = [
  ...['everything', 'sync storm', 'epoch churn', 'way behind', 'power cycles of all', 'rolling restarts', 'roll-over'],
  ...['disk hell', 'session churn', 'jumping clocks'],
];

/** @param name forces this story, regardless of the seed */
export function drawStory(random: SeededRandom, name?: string): Story {
  const drawn = random.next() / DIRECTED_RATE;
  if (name !== undefined) return storyOf(name, random);
  if (drawn >= 1) return EVERYTHING;
  const directed = STORIES.slice(1);
  return storyOf(directed[Math.floor(drawn * directed.length)] ?? '', random);
}

function storyOf(name: string, random: SeededRandom): Story {
  switch (name) {
    case 'sync storm':
      return {
        name,
        kinds: ['kill', 'powerLoss', 'isolate', 'reset'],
        everyMs: 1000,
        snapCount: 10,
        commitLogCount: 5,
      };
    case 'epoch churn':
      return { name, kinds: ['isolateLeader', 'powerLossOfLeader'], everyMs: 4000 };
    case 'way behind': {
      const isLong = random.next() < 0.5;
      const kinds = [random.next() < 0.5 ? 'kill' : 'isolate'] as const;
      return { name, kinds, everyMs: 500, victim: 's1', awayMs: isLong ? 60_000 : 6000, commitLogCount: 20 };
    }
    case 'power cycles of all':
      return { name, kinds: ['powerLossOfAll'], everyMs: 6000 };
    case 'rolling restarts':
      return { name, kinds: ['rollingRestart'], everyMs: 8000 };
    case 'roll-over':
      return { name, ...endOfEpoch(random), counterMax: 20 + Math.floor(random.next() * 60) };
    case 'disk hell':
      return { name, kinds: ['diskFull', 'diskStalls', 'diskError', 'diskError', 'powerLoss'], everyMs: 1500 };
    case 'session churn':
      return {
        name,
        kinds: ['cutClient', 'halfClose', 'reset', 'isolateLeader', 'slowLink', 'slowLink'],
        everyMs: 1500,
        moveRate: 0.2,
      };
    case 'jumping clocks':
      return { name, kinds: ['clockJump', 'clockJump', 'freeze', 'isolateLeader'], everyMs: 1500 };
    default:
      throw new Error(`there is no story ${name}`);
  }
}

/** A folder whose history ends shortly before the counter of its epoch does. */
function endOfEpoch(random: SeededRandom): Pick<Story, 'files' | 'lastZxid'> {
  const lastZxid = makeZxid(FIRST_EPOCH, COUNTER_END - 10 - Math.floor(random.next() * 60));
  const epoch = Buffer.from(String(FIRST_EPOCH));
  const snapshot = snapshotOf(new Database({ lastZxid }));
  return { lastZxid, files: new Map([snapshot, ['acceptedEpoch', epoch], ['currentEpoch', epoch]]) };
}
