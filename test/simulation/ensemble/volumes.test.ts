/** Volumes that are old, rolled back, copied, or another ensemble's. */
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import {
  AS_IN_THE_CHART,
  EMPTY,
  Installation,
  treeOf,
  type Volume,
  withoutId,
  withoutLists,
} from './volumes.fixture.ts';

const SEEDS = 60;
const MARKS = {
  'a member stays out': /stays out: another ensemble/,
  'a stranger is ignored': /is ignored, because this is ensemble/,
  'a tree differs': /has another history than its leader/,
  'files are kept aside': /are kept as/,
  'a copy stays out': /^copy: .*stays out: another server answers/,
  'a copy with new settings stays out': /^x\d: .*stays out/,
};
/** Long enough for elections, snapshots and the expiry of all sessions. */
const QUIET_TICKS = 30;
const RECOVERY = 'nobody serves until a recovery';

const WAIT = 'an empty member waits beside one that lags';

const pathsOn = (site: Installation, name: string | undefined) =>
  name === undefined ? [] : (treeOf(site.server(name)).match(/^\/\d\S*/gm) ?? []);

/**
 * A minority misses some writes. After a power cut, another minority has empty disks, and all return in any order.
 * @returns whether an empty member had to wait
 */
async function loseDisks(site: Installation, random: SeededRandom): Promise<boolean> {
  const shuffled = (names: readonly string[]) =>
    names
      .map((name) => ({ name, at: random.next() }))
      .sort((a, b) => a.at - b.at)
      .map(({ name }) => name);
  const { voters } = site.server('s1').view().ensemble.ensemble;
  if (voters.length < site.listed.length) return false;
  const minority = () => shuffled(site.listed).slice(0, 1 + Math.floor(random.next() * Math.floor(voters.length / 2)));
  const [lagging, emptied] = [minority(), minority()];
  for (const name of lagging) site.stop(name);
  await site.ticks(8);
  const before = site.written.length;
  await site.write(site.serving[0], 2);
  const confirmed = [...pathsOn(site, site.serving[0]), ...site.written.slice(before)];
  for (const name of site.listed) site.stop(name);
  const logged = site.log.length;
  for (const name of shuffled(site.listed)) {
    site.start(name, emptied.includes(name) ? EMPTY : undefined);
    await site.ticks([0, 0.1, 6][Math.floor(random.next() * 3)]);
  }
  await site.untilServing(site.listed);
  for (const name of site.listed) expect(pathsOn(site, name)).toEqual(expect.arrayContaining(confirmed));
  return site.log.slice(logged).some((line) => line.includes('it has no data'));
}

async function live(seed: number) {
  const random = new SeededRandom(seed, 'volumes');
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)];
  const isChart = random.next() < 0.6;
  const site = new Installation({ seed, voters: pick([3, 3, 5]), settings: isChart ? AS_IN_THE_CHART : [] });
  const names = site.listed;
  /** Snapshots of volumes, from all times and of both installations. */
  const shelf: { name: string; volume: Volume }[] = [];
  const work = async () => {
    for (let round = pick([1, 2, 3]); round > 0 && site.serving.length > 0; round--) {
      await site.write(pick(site.serving), pick([1, 2, 8]));
      for (const name of site.serving) if (random.next() < 0.5) shelf.push({ name, volume: site.volume(name) });
      if (random.next() < 0.3 && site.leaders.length > 0) site.start(site.leaders[0]);
      await site.ticks(4);
    }
  };

  await site.install();
  await work();
  const old = names.map((name) => (seed % 4 === 0 ? withoutId(site.volume(name)) : site.volume(name)));
  shelf.push(...names.map((name, index) => ({ name, volume: old[index] })));
  for (const name of names) site.stop(name);
  if (isChart && random.next() < 0.5) {
    site.listed = ['s1'];
    await site.install();
    await work();
    site.listed = names;
    const keepsOld = random.next() < 0.5;
    for (const [index, name] of names.entries()) if (index > 0) site.start(name, keepsOld ? old[index] : EMPTY);
    await site.ticks(QUIET_TICKS);
    site.requireOneTree();
    const joining = names.map((name, index) => `server.${index + 1}=${name}:2888:3888;2181`).slice(1);
    if (!keepsOld) await site.use('s1', (client) => client.reconfig({ joining }));
  } else await site.install();

  const staging = names.map((name) => name.replace('s', 'x'));
  for (let mistakes = 0; mistakes < 4; mistakes++) {
    await work();
    const intact = new Set(site.serving);
    const confirmed = pathsOn(site, site.serving[0]);
    const restarted = new Set<string>();
    const [list] = site.serving.map((name) => site.server(name).view().ensemble.ensemble);
    for (const name of names.filter(() => random.next() < 0.4)) {
      const own = shelf.filter((each) => each.name === name);
      const kind = random.next();
      const volume = kind < 0.5 ? pick(own).volume : kind < 0.7 ? pick(shelf).volume : kind < 0.8 ? EMPTY : undefined;
      if (volume !== undefined) intact.delete(name);
      restarted.add(name);
      site.start(name, volume);
      await site.ticks(pick([0, 0, 0.1, 4]));
    }
    const copying = isChart ? random.next() : 1;
    const original = pick(names);
    if (copying < 0.3) site.start('copy', site.volume(original), { myid: Number(original.slice(1)) });
    else if (copying < 0.6) {
      site.start(original.replace('s', 'x'), withoutLists(site.volume(original)), { listed: staging });
      await site.ticks(pick([0.1, 4]));
      // Leftover members may serve while a single voter is down, as their log says.
      if (site.server(original).view().ensemble?.ensemble.voters.length > 1) {
        restarted.add(original);
        site.stop(original);
        await site.ticks(8);
        site.start(original);
      }
    }
    await site.ticks(QUIET_TICKS);
    site.requireOneTree();
    // A server that the list lacks is a new member to all, and follows without a vote.
    const isListed = (name: string) =>
      site
        .server(name)
        .view()
        .ensemble.ensemble.member(Number(original.slice(1)));
    expect(site.serving.filter((name) => !names.includes(name) && isListed(name))).toEqual([]);
    // One tree is easy to have if nobody serves. But while a quorum is down, a leftover single voter may begin to serve.
    const isQuorum = (servers: string[]) => list?.hasQuorum((voter) => servers.includes(`s${voter}`));
    const hasRunThroughout = isQuorum([...intact].filter((name) => !restarted.has(name)));
    const isLeftover = (name: string) =>
      !intact.has(name) && site.server(name).view().ensemble.ensemble.voters.length === 1;
    const isRestored = isQuorum([...intact]) && intact.size > names.length / 2 && !site.leaders.some(isLeftover);
    // The copy of a server that the list lacks may have its place.
    const mustServe = [...intact].filter((name) => name !== original || list.member(Number(name.slice(1))));
    if (hasRunThroughout || isRestored) expect(site.serving).toEqual(expect.arrayContaining(mustServe));
    if (isRestored)
      for (const name of site.serving) expect(pathsOn(site, name)).toEqual(expect.arrayContaining(confirmed));
    for (const name of ['copy', ...staging]) site.stop(name);
  }

  // The remedies of the manual bring all of them back.
  const needsRecovery = site.serving.length === 0;
  if (needsRecovery) {
    for (const name of names.slice(1)) site.stop(name);
    await site.recover('s1');
    const quorum = names.slice(0, Math.floor(names.length / 2) + 1);
    for (const name of quorum) site.start(name, name === 's1' ? undefined : EMPTY);
    await site.untilServing(quorum);
  }
  for (const name of names) if (!site.serving.includes(name)) site.start(name, EMPTY);
  await site.ticks(QUIET_TICKS);
  expect(site.serving.toSorted()).toEqual(names);
  site.requireOneTree();
  const hasWaited = await loseDisks(site, new SeededRandom(seed, 'lost disks'));
  const met = Object.entries(MARKS).filter(([, line]) => site.log.some((each) => line.test(each)));
  return new Map(
    [...met.map(([mark]) => mark), ...(needsRecovery ? [RECOVERY] : []), ...(hasWaited ? [WAIT] : [])].map((mark) => [
      mark,
      1,
    ]),
  );
}

it(
  'members that serve have one tree, and a majority with right volumes serves every confirmed write',
  seeded(SEEDS),
  async () => {
    await runSeeds({
      name: 'members that serve have one tree',
      file: 'test/simulation/ensemble/volumes.test.ts',
      seeds: SEEDS,
      covers: [...Object.keys(MARKS), RECOVERY, WAIT],
      run: live,
    });
  },
);

it.for([
  ['an empty volume', 197956536],
  ['a volume without an id', 371171804],
] as const)(
  'a copy that starts just before its original gives way, if both have %s',
  { tags: ['long'] },
  async ([, seed]) => {
    await live(seed);
  },
);
