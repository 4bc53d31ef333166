/** The stories of `volumes.test.ts`, one at a time: who stays out, who goes on, and what nobody loses. */
import { describe, expect, it, vi } from 'vitest';
import { toEpoch } from 'zookeeper-protocol-ts';
import { monitorValues } from '../../../server/src/admin/monitor.ts';
import { whyNotReady } from '../../../server/src/admin/readiness.ts';
import { installBackup, type RestoreOptions } from '../../../server/src/admin/restore.ts';
import { likeApache, likeApacheInAllRoles } from './versions.fixture.ts';
import {
  AS_IN_THE_CHART,
  EMPTY,
  INITIALIZED,
  Installation,
  treeOf,
  type Volume,
  withoutId,
  withoutLists,
} from './volumes.fixture.ts';

const ALL = ['s1', 's2', 's3'];
const idOf = (site: Installation, name: string) =>
  /^id=(.*)/.exec(Buffer.from(site.volume(name).get('ensemble-id') ?? []).toString())?.[1];
const pathsOf = (site: Installation, name: string) => treeOf(site.server(name)).match(/^\/\d\S*/gm) ?? [];

/** @returns the volumes of an ensemble that has run on the same hosts */
async function formerVolumes(site: Installation) {
  await (await site.install()).write('s1', 3);
  const volumes = ALL.map((name) => site.volume(name));
  for (const name of ALL) site.stop(name);
  site.written.length = 0;
  return volumes;
}

/** Runs `mistake`, and expects that the named members have not lost their leader for it. */
async function undisturbed(site: Installation, names: readonly string[], mistake: () => void) {
  site.log.length = 0;
  mistake();
  await site.ticks(20);
  const isOfThem = (line: string) => names.some((name) => line.startsWith(`${name}: `));
  expect(site.log.filter((line) => isOfThem(line) && line.includes('has no leader'))).toEqual([]);
  expect(site.serving).toEqual(expect.arrayContaining([...names]));
}

const followerOf = (site: Installation) => ALL.find((name) => !site.leaders.includes(name)) ?? expect.unreachable();
const without = (name: string) => ALL.filter((each) => each !== name);

describe('an ensemble', () => {
  it('confirms one id, wherever its first leader loses power', async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const site = new Installation({ seed });
      for (const name of ['s1', 's2']) site.start(name);
      await site.world.runUntil(() => site.leaders.length > 0);
      await site.world.runFor(seed * 2);
      site.world.powerLoss(site.world.running('s2') ?? expect.unreachable());
      site.stop('s2');
      site.start('s3');
      await site.ticks(12);
      site.start('s2');
      await site.untilServing(ALL);
      await site.ticks(2);
      expect([...new Set(ALL.map((name) => idOf(site, name)))]).toEqual([expect.stringContaining(',confirmed,')]);
    }
  });

  it('gets no id while a quorum of its members knows none', async () => {
    const site = new Installation();
    for (const name of ['s1', 's3', 's2']) site.start(name, EMPTY, name === 's3' ? {} : { program: likeApache });
    await site.untilServing(ALL);
    await site.ticks(4);
    expect([site.leaders, idOf(site, 's3')]).toEqual([['s3'], '']);
  });
});

describe('the volumes of a former installation', () => {
  it.each([
    ['with their id', (volume) => volume],
    ['without an id', withoutId],
  ])('wait while a new server serves, which may grow into their addresses: %s', async (_, prepare) => {
    const site = new Installation({ settings: AS_IN_THE_CHART });
    const old = (await formerVolumes(site)).map(prepare);
    site.listed = ['s1'];
    await site.install();
    site.listed = ALL;
    await undisturbed(site, ['s1'], () => ['s2', 's3'].map((name, index) => site.start(name, old[index + 1])));
    expect(whyNotReady(site.server('s2').view())).toMatch(/another ensemble runs at s1:3888.*stop it/);

    site.stop('s1');
    await site.ticks(12);
    expect(site.serving).toEqual(['s2', 's3']);

    site.start('s1', EMPTY);
    await site.untilServing(ALL);
    expect(pathsOf(site, 's1')).toHaveLength(3);
  });

  it('stay out while a quorum of another ensemble is down, also after a restart', async () => {
    const site = new Installation();
    const [old] = await formerVolumes(site);
    await site.install();
    await undisturbed(site, ['s2', 's3'], () => site.start('s1', old));
    for (const name of ALL) site.stop(name);
    site.start('s1');
    await site.ticks(20);
    expect(site.whyOut('s1')).toContain('and has a quorum');
  });

  it('keep a new server out if they serve first, and go on through their own rolling restart', async () => {
    const site = new Installation({ settings: AS_IN_THE_CHART });
    site.listed = ['s1'];
    const single = (await site.install()).volume('s1');
    site.listed = ALL;
    await site.install();
    site.stop('s1');
    await site.untilServing(['s2', 's3']);
    await undisturbed(site, ['s2', 's3'], () => site.start('s1', single));
    for (const name of ['s2', 's3']) {
      site.start(name);
      await site.untilServing(['s2', 's3']);
    }
    expect(site.whyOut('s1')).toContain('another ensemble');
  });

  it('win no later election with their higher epoch, also without an id', async () => {
    const site = new Installation();
    await site.install();
    for (let round = 0; round < 4; round++) {
      site.start(site.leaders[0]);
      await site.ticks(4);
    }
    const old = withoutId(site.volume('s3'));
    for (const name of ALL) site.stop(name);
    for (const name of ['s1', 's2']) site.start(name, INITIALIZED);
    await site.untilServing(['s1', 's2']);
    await site.write('s1');
    await undisturbed(site, ['s1', 's2'], () => site.start('s3', old));
    site.start(site.leaders[0]);
    await site.ticks(10);
    expect([site.serving.toSorted(), pathsOf(site, 's1')]).toEqual([['s1', 's2'], site.written]);
  });
});

describe('a member with another tree', () => {
  async function withOtherTree(settings: readonly string[] = []) {
    const site = new Installation({ settings });
    const [, , old] = await formerVolumes(site);
    for (const name of ['s1', 's2']) site.start(name, INITIALIZED);
    await site.untilServing(['s1', 's2']);
    await site.write('s1', 8);
    return { site, old: withoutId(old) };
  }
  const mismatchesOf = (site: Installation, name: string) =>
    new Map(monitorValues(site.server(name).view())).get('digest_mismatches_count');

  it("counts that, keeps its files aside, and takes the leader's tree before it serves", async () => {
    const { site, old } = await withOtherTree();
    await undisturbed(site, ['s1', 's2'], () => site.start('s3', old));
    site.requireOneTree();
    expect([site.serving.length, mismatchesOf(site, 's3')]).toEqual([3, 1]);
    const aside = [...site.volume('s3')].find(([name]) => /^aside-\w+-log\.100000001$/.test(name));
    expect(aside?.[1]).toEqual(old.get('log.100000001'));
  });

  it('never leads, also after a restart, and still helps to elect a leader', async () => {
    const { site, old } = await withOtherTree();
    const [leader] = site.leaders;
    site.start('s3', old);
    await site.world.runUntil(() => site.log.some((line) => line.includes('has another history')));
    site.world.network.partition(['s3'], ['s1', 's2']);
    await site.ticks(1);
    site.stop(leader);
    site.start('s3');
    site.world.network.heal();
    await site.untilServing(without(leader));
    expect([site.leaders.includes('s3'), pathsOf(site, 's3')]).toEqual([false, site.written]);
  });

  it.each(['s1', 's3'])(
    'changes no file against one other member, and loses when the third comes: %s',
    async (wrong) => {
      const site = new Installation();
      const [old] = await formerVolumes(site);
      await (await site.install()).write('s2', 3);
      for (const name of ALL) site.stop(name);
      site.start(wrong, withoutId(old));
      site.start('s2');
      const before = [wrong, 's2'].map((name) => site.volume(name));
      await site.ticks(30);
      expect([wrong, 's2'].map((name) => site.volume(name))).toEqual(before);
      for (const name of [wrong, 's2']) expect(site.whyOut(name)).toContain('both keep their data');
      site.start(wrong === 's1' ? 's3' : 's1');
      await site.untilServing(ALL);
      for (const name of ALL) expect(pathsOf(site, name)).toEqual(site.written);
    },
  );

  it.each([[[]], [['observerMasterPort=2191']]])('is found while it serves: %j', async (settings) => {
    const site = new Installation({ voters: 4, settings: [...AS_IN_THE_CHART, ...settings] });
    await site.install();
    const name = followerOf(site);
    await site.use(name, (client) =>
      client.reconfig({ joining: [`server.${name[1]}=${name}:2888:3888:observer;2181`] }),
    );
    await site.untilServing(site.listed);
    await site.write(name);
    const { tree } = site.server(name).database;
    tree.setData(tree.find(site.written[0]), Buffer.from('flipped'), 0, 0n, 0);
    await site.write('s4');
    await site.ticks(10);
    site.requireOneTree();
    expect([site.serving.length, mismatchesOf(site, name)]).toEqual([4, 1]);
  });
});

describe('an empty member', () => {
  /** s3 lacks a confirmed write, and s2 has lost its disk. All are down. */
  async function afterLostDisk(options: { voters?: number; settings?: string[] } = {}) {
    const site = await new Installation(options).install();
    const lagging = site.listed.slice(Math.floor(site.listed.length / 2) + 1);
    for (const name of lagging) site.stop(name);
    await site.ticks(8);
    await site.write('s1');
    for (const name of site.listed) site.stop(name);
    return { site, lagging };
  }

  it.each([
    [3, 'nothing', EMPTY],
    [5, 'nothing', EMPTY],
    [3, 'the marker of a new ensemble', INITIALIZED],
    [3, 'an epoch that it has only accepted', new Map([['acceptedEpoch', Buffer.from('1')]])],
  ])('of %i, with %s, elects no member that lags, also after a restart', async (voters, _, volume) => {
    const { site, lagging } = await afterLostDisk({ voters });
    site.start('s2', volume);
    for (const name of lagging) site.start(name);
    await site.ticks(10);
    site.start('s2');
    await site.ticks(10);
    expect([site.serving, site.whyOut('s2')]).toEqual([[], expect.stringContaining('zkserver recover')]);
    expect(site.log).toContainEqual(expect.stringMatching(/^s2: this server stays out: it has no data.*recover/));
    site.start('s1');
    await site.untilServing(['s1', 's2', ...lagging]);
    expect([pathsOf(site, 's2'), site.written.length]).toEqual([site.written, 1]);
  });

  it('does not vote with the first part of a history', async () => {
    const { site } = await afterLostDisk();
    const part = [...site.volume('s3')].filter(([name]) => !['ensemble-id', 'currentEpoch'].includes(name));
    site.start('s2', new Map(part));
    site.start('s3');
    await site.ticks(20);
    expect(site.serving).toEqual([]);
  });

  it('votes for the other one of two, which has every write', async () => {
    const { site } = await afterLostDisk({ voters: 2 });
    site.start('s2', EMPTY);
    site.start('s1');
    await site.untilServing(site.listed);
    expect(pathsOf(site, 's2')).toEqual(site.written);
  });

  it.each(['standalone', 'as an ensemble of one'] as const)('votes for a server that has run %s', async (alone) => {
    const site = new Installation();
    site.start('s1', EMPTY, { alone });
    await site.ticks(2);
    await site.write('s1');
    for (const name of ['s1', 's2']) site.start(name);
    await site.untilServing(['s1', 's2']);
    expect([pathsOf(site, 's2'), site.written.length]).toEqual([site.written, 1]);
  });

  it('votes for a single voter that has had an observer', async () => {
    const site = new Installation();
    const settings = ['server.9=s9:2888:3888:observer;2181'];
    for (const name of ['s1', 's9']) site.start(name, EMPTY, { listed: ['s1'], settings });
    await site.untilServing(['s1', 's9']);
    await site.write('s1');
    for (const name of ['s9', 's1', 's2']) site.start(name, undefined, { settings });
    await site.untilServing(['s1', 's2']);
    expect([pathsOf(site, 's2'), site.written.length]).toEqual([site.written, 1]);
  });

  it('joins members that serve without a warning', async () => {
    const site = await new Installation().install();
    const name = followerOf(site);
    await undisturbed(site, without(name), () => site.start(name, EMPTY));
    expect([site.serving.length, site.log.filter((line) => line.includes('stays out'))]).toEqual([3, []]);
  });
});

describe("a member's folder without the other members", () => {
  /** As an ensemble of one leaves it. */
  const withOwnId = (volume: Volume): Volume =>
    new Map([...volume, ['ensemble-id', Buffer.from(`id=${'a'.repeat(16)},confirmed,1\nshared=false\n`)]]);

  it.each([
    ['standalone', []],
    ['as an ensemble of one', []],
    ['standalone', ['reconfigEnabled=true']],
    ['as an ensemble of one', ['reconfigEnabled=true']],
  ] as const)('is not served %s, with %j, and follows when its lines are back', async (alone, settings) => {
    const site = await new Installation({ settings }).install();
    await site.write('s1');
    site.stop('s1');
    const volume = withoutLists(site.volume('s1'));
    site.start('s1', volume, { alone });
    await site.ticks(4);
    expect(site.log).toContainEqual(expect.stringMatching(/^s1: .*no other member is listed.*zkserver recover/));
    expect(site.volume('s1')).toEqual(volume);
    site.start('s1');
    await site.untilServing(ALL);
  });

  it('is served after a recovery', async () => {
    const site = await new Installation().install();
    await site.write('s1');
    for (const name of ['s2', 's3']) site.stop(name);
    await site.recover('s1', ['s1']);
    site.start('s1', undefined, { alone: 'standalone' });
    await site.untilServing(['s1']);
    expect(pathsOf(site, 's1')).toEqual(site.written);
  });

  it('is marked as shared as soon as its ensemble of one grows', async () => {
    const site = new Installation({ settings: AS_IN_THE_CHART });
    site.listed = ['s1'];
    await site.install();
    site.start('s2', EMPTY, { listed: ['s1', 's2'] });
    await site.untilServing(['s1', 's2']);
    await site.use('s1', (client) => client.reconfig({ joining: ['server.2=s2:2888:3888;2181'] }));
    await site.ticks(2);
    expect(Buffer.from(site.volume('s1').get('ensemble-id')).toString()).toContain('shared=true');
  });

  it.each(['serve', 'start'])(
    'that has run alone is not elected by a member without an id, if it returns while the others %s',
    { tags: ['long'] },
    async (when) => {
      const site = await new Installation().install();
      const apache = { program: likeApacheInAllRoles };
      site.start('s3', undefined, apache);
      site.start('s1', withOwnId(site.volume('s1')), { alone: 'as an ensemble of one' });
      await site.untilServing(ALL);
      await site.write('s2');
      for (let epoch = 0; epoch < 3; epoch++) {
        site.start('s1', undefined, { alone: 'as an ensemble of one' });
        await site.ticks(2);
      }
      if (when === 'start') {
        for (const name of ALL) site.stop(name);
        site.start('s2');
      }
      site.start('s1');
      await site.ticks(4);
      expect(site.whyOut('s1')).toContain('this server has run alone');

      site.stop('s2');
      site.start('s3', undefined, apache);
      site.start('s1');
      await site.ticks(20);
      expect(site.serving).toEqual([]);
      site.start('s2');
      await site.untilServing(['s2', 's3']);
      expect(pathsOf(site, 's2')).toEqual(site.written);
    },
  );

  it('that runs alone keeps no quorum out while it serves at a listed address', async () => {
    const site = await new Installation().install();
    for (const name of ALL) site.stop(name);
    site.start('s3', withOwnId(site.volume('s3')), { alone: 'as an ensemble of one' });
    await site.untilServing(['s3']);
    site.start('s1');
    await site.ticks(4);
    expect(site.whyOut('s1')).toContain('Start the other members');
    site.start('s2');
    await site.ticks(6);
    expect(site.serving.toSorted()).toEqual(ALL);
    expect(site.log.join()).not.toContain('empty');
  });
});

describe('a second server with the number of a member', () => {
  it('stays out if its volume is a copy, also while the original is down', async () => {
    const site = await new Installation({ settings: AS_IN_THE_CHART }).install();
    const name = followerOf(site);
    const options = { myid: Number(name[1]), listed: ['x1', 'x2', 'x3'] };
    await undisturbed(site, ALL, () => site.start('copy', site.volume(name), options));
    expect(site.whyOut('copy')).toMatch(/another server answers at .*zkserver recover/);
    site.stop(name);
    await undisturbed(site, without(name), () => site.start('copy', undefined, options));
    expect(site.whyOut('copy')).toMatch(/none of the configured members.*zkserver recover/);
  });

  it('stays out if its volume is a copy that has served on its own hosts without reconfig', async () => {
    const site = await new Installation({ settings: AS_IN_THE_CHART }).install();
    const listed = ['x1', 'x2', 'x3'];
    for (const name of listed) site.start(name, site.volume(name.replace('x', 's')), { listed, settings: [] });
    await site.untilServing(listed);
    await site.write('x1');
    // After a replay, it takes a snapshot, which shows the copy's own list.
    site.start('x1', undefined, { listed, settings: [] });
    await site.ticks(10);
    for (const name of [...listed, 's1']) site.stop(name);
    site.start('x1', undefined, { listed });
    await site.ticks(10);
    expect(site.whyOut('x1')).toContain('none of the configured members');
  });

  it('gives way to the original, if it has started with the same settings while that was down', async () => {
    const site = await new Installation({ settings: AS_IN_THE_CHART }).install();
    site.stop('s3');
    site.start('copy', site.volume('s3'), { myid: 3 });
    await site.untilServing(['copy']);
    site.start('s3');
    await site.ticks(12);
    expect(site.serving.toSorted()).toEqual(ALL);
    expect(site.log).toContainEqual(expect.stringMatching(/^copy: this server stops: another server answers/));
  });

  it('gives way to an empty original, which then waits for the others', async () => {
    const site = await new Installation({ settings: AS_IN_THE_CHART }).install();
    site.stop('s3');
    site.start('copy', site.volume('s3'), { myid: 3 });
    await site.untilServing(['copy']);
    site.stop('s1');
    await site.ticks(12);
    site.start('s3', EMPTY);
    await site.ticks(12);
    expect(site.serving).toEqual([]);
    site.start('s1');
    await site.untilServing(ALL);
  });

  it('does not displace the one that follows', async () => {
    const site = await new Installation().install();
    const name = followerOf(site);
    const listed = ALL.map((each) => (each === name ? 'twin' : each));
    await undisturbed(site, ALL, () => site.start('twin', EMPTY, { myid: Number(name[1]), listed }));
    expect(site.serving).not.toContain('twin');
  });
});

describe('a recovered member', () => {
  async function recover(
    site: Installation,
    name: string,
    { former, epoch }: Pick<RestoreOptions, 'former'> & { epoch: number },
  ) {
    const { database, config, ensemble } = site.server(name).view();
    site.stop(name);
    const process = site.world.spawn(name);
    const { random, runLog } = process;
    const [folder, done] = [process.disk('version-2'), vi.fn()];
    const options = { logDisk: folder, snapshotDisk: folder, config, random, runLog, former };
    installBackup(database, { ...options, epoch: toEpoch(epoch), members: ensemble?.ensemble }, done);
    await site.world.runUntil(() => done.mock.calls.length > 0);
    site.stop(name);
  }

  it.each([3, 5])('is elected by %i members that are empty, and that elect nobody else', async (voters) => {
    const site = await new Installation({ voters, settings: AS_IN_THE_CHART }).install();
    await site.write('s1');
    const others = site.listed.slice(1);
    for (const name of others) site.start(name, EMPTY);
    await site.ticks(20);
    expect(site.serving).toEqual([]);
    await recover(site, 's1', { former: 'setAside', epoch: 100 });
    site.start('s1');
    await site.untilServing(site.listed);
    expect(pathsOf(site, 's2')).toEqual(site.written);
  });

  it('forms an ensemble with another that was recovered too', async () => {
    const site = await new Installation().install();
    site.stop('s3');
    for (const [index, name] of ['s1', 's2'].entries())
      await recover(site, name, { former: 'setAside', epoch: 100 - index });
    for (const name of ['s1', 's2']) site.start(name);
    await site.untilServing(['s1', 's2']);
    await undisturbed(site, ['s1', 's2'], () => site.start('s3'));
    expect([idOf(site, 's2'), site.whyOut('s3')]).toEqual([
      idOf(site, 's1'),
      expect.stringContaining('another ensemble'),
    ]);
  });

  it.each(['its own', 'an empty'])(
    'keeps out the quorum that was taken for lost, also while it is down, until that recovers: in %s folder',
    async (folder) => {
      const site = await new Installation().install();
      for (const name of ['s2', 's3']) site.stop(name);
      if (folder === 'an empty') site.start('s1', EMPTY);
      await site.ticks(1);
      await recover(site, 's1', { former: 'setAside', epoch: 100 });
      const listed = ['s1', 'x2', 'x3'];
      for (const name of ['s1', 'x2']) site.start(name, undefined, { listed });
      await site.untilServing(['s1', 'x2']);
      await undisturbed(site, ['s1', 'x2'], () => ['s2', 's3'].map((name) => site.start(name)));
      expect(site.serving).toEqual(['s1', 'x2']);

      for (const name of ['s1', 'x2']) site.stop(name);
      await site.ticks(12);
      for (const name of ['s2', 's3']) site.start(name);
      await site.ticks(12);
      expect([site.serving, site.whyOut('s2')]).toEqual([[], expect.stringContaining('a recovery has replaced')]);

      site.stop('s3');
      await recover(site, 's2', { former: 'setAside', epoch: 200 });
      site.start('s2');
      site.start('s3', EMPTY);
      await site.untilServing(['s2', 's3']);
    },
  );

  it('does not replace a history that has gone on without it', async () => {
    const site = await new Installation().install();
    await recover(site, 's1', { former: 'replace', epoch: 100 });
    await site.untilServing(['s2', 's3']);
    await site.write('s2');
    await undisturbed(site, ['s2', 's3'], () => site.start('s1'));
    site.start(site.leaders[0]);
    await site.ticks(10);
    expect([site.serving.toSorted(), pathsOf(site, 's2')]).toEqual([['s2', 's3'], site.written]);
  });
});

it('a member and an empty one begin no second ensemble beside a rolled-back single voter that restarts', async () => {
  const site = new Installation();
  site.listed = ['s1'];
  await site.install();
  const old = site.volume('s1');
  site.listed = ['s1', 's2', 's3'];
  for (const name of site.listed) site.start(name);
  for (let elections = 0; elections < 4; elections++) {
    await site.untilServing(site.listed);
    site.start(site.leaders[0]);
    await site.ticks(3);
  }
  for (const name of site.listed) site.stop(name);

  site.start('s1', old, { listed: ['s1'] });
  await site.untilServing(['s1']);
  site.start('s2');
  await site.ticks(3);
  site.start('s1', undefined, { listed: ['s1'] });
  await site.ticks(4);
  site.start('s3', EMPTY);
  await site.ticks(20);
  expect(site.leaders).toEqual(['s1']);
  expect([site.serving, site.whyOut('s3')]).toEqual([['s1'], expect.stringContaining('it has no data')]);
});

describe('a member beside a quorum that was rolled back', () => {
  const keptBy = (site: Installation, name: string) =>
    [...site.volume(name)].filter(([file]) => file.startsWith('dropped-'));

  /** Only s3 has the last write, and the others serve without it. */
  async function rollBack(site: Installation) {
    const old = ['s1', 's2'].map((name) => site.volume(name));
    await site.write('s3');
    const lost = site.written.pop();
    for (const name of ALL) site.stop(name);
    for (const [at, name] of ['s1', 's2'].entries()) site.start(name, old[at]);
    await site.untilServing(['s1', 's2']);
    return lost;
  }

  it.each([
    ['its log is cut', 0, /truncated/],
    ['a snapshot replaces its files', 1, /snapshot may lack/],
  ])('keeps the last copy of a write if %s', async (_, laterWrites, line) => {
    const site = await new Installation().install();
    await site.write('s1');
    const lost = await rollBack(site);
    if (laterWrites > 0) await site.write('s1', laterWrites);
    site.start('s3');
    await site.untilServing(ALL);
    expect([pathsOf(site, 's3'), site.log]).toEqual([
      site.written,
      expect.arrayContaining([expect.stringMatching(line)]),
    ]);
    expect(keptBy(site, 's3').some(([, bytes]) => Buffer.from(bytes).includes(lost))).toBe(true);
  });

  it('stays out at once if its epoch is newer', async () => {
    const site = await new Installation().install();
    site.start(site.leaders[0]);
    await site.ticks(4);
    const old = ['s1', 's2'].map((name) => site.volume(name));
    for (let elections = 0; elections < 3; elections++) {
      site.start(site.leaders[0]);
      await site.ticks(4);
    }
    for (const name of ALL) site.stop(name);
    for (const [at, name] of ['s1', 's2'].entries()) site.start(name, old[at]);
    await site.untilServing(['s1', 's2']);
    site.start('s3');
    await site.ticks(0.5);
    expect(site.whyOut('s3')).toContain('and has a quorum');
  });
});
