/** Data folders of an ensemble that has had a reconfig, on other machines whose zoo.cfg names none of the originals. */
import { describe, expect, it } from 'vitest';
import { CreateMode } from 'zookeeper-client-ts';
import { line, lines, SETTLE_MS, Stage } from './reconfig.fixture.ts';

const ALL = [1, 2, 3];
const elsewhere = (list: readonly string[]) => list.map((each) => each.replace('=s', '=x'));
const BOTH_WAYS = /"zkserver recover"\. If the whole ensemble has moved, add the line (version=[\da-f]+) to/;

const CHOICES = {
  lists: ['beside zoo.cfg', 'in the data folder'],
  reconfigs: [1, 2],
  binds: ['its address', 'all addresses'],
  changeIn: ['the log', 'a snapshot'],
};
const LAYOUTS = Object.entries(CHOICES).reduce(
  (layouts, [name, values]) => layouts.flatMap((layout) => values.map((value) => ({ ...layout, [name]: value }))),
  [{}],
);
const TITLE = 'lists $lists, $reconfigs reconfigs in $changeIn, a server that binds $binds';

/** The original has `/orders`. The other site has copies of its folders, and does not run yet. */
async function twoSites({ lists, reconfigs, binds, changeIn }) {
  const settings = [`quorumListenOnAllIPs=${binds === 'all addresses'}`];
  const original = new Stage(settings);
  const other = new Stage(settings, {}, original);
  for (const site of [original, other]) site.isZooCfgReadOnly = lists === 'in the data folder';
  await original.begin();
  for (const id of [4, 5].slice(0, reconfigs)) await original.change(3, { joining: [line(id, 'observer')] });
  await original.at(3, (client) => client.create('/orders'));
  await original.world.runFor(100);
  // A start takes a snapshot of what it has replayed.
  if (changeIn === 'a snapshot') await original.start(...ALL);
  for (const id of ALL) {
    other.data(id).replaceWith(original.data(id).image());
    other.place(id, elsewhere(lines(...ALL)));
  }
  return { original, other };
}

const reasonOf = (site: Stage, id: number) => site.failures.get(id) ?? site.whyOut(id);

/** What happens at the original, while the copies run. The copies restart too, because a start reads what they have stored. */
const OUTAGES: Record<string, (original: Stage, startCopies: () => Promise<void>) => Promise<void>> = {
  async 'a member restarts'(original, startCopies) {
    await startCopies();
    original.stop(3);
    await original.world.runFor(SETTLE_MS);
  },
  async 'a member is down from the start'(original, startCopies) {
    original.stop(3);
    await startCopies();
  },
  async 'two members are down'(original, startCopies) {
    original.stop(2, 3);
    await startCopies();
  },
};

async function expectApart(layout, outage: string, copies: number[]): Promise<void> {
  const { original, other } = await twoSites(layout);
  await OUTAGES[outage](original, () => other.start(...copies));
  await other.start(...copies);
  for (const id of copies) expect(reasonOf(other, id)).toContain('"zkserver recover"');
  await original.start(...ALL);
  expect(ALL.map(original.mode).sort()).toEqual(['follower', 'follower', 'leader']);
  expect(original.log).not.toMatch(/^x\d: this server is (leader|follower)/m);
}

/** Follows the log line to the letter. */
async function expectToMove(layout): Promise<void> {
  const { original, other } = await twoSites(layout);
  const session = await original.at(1, async (client) => {
    await client.create('/held', { mode: CreateMode.EPHEMERAL });
    return { id: client.sessionId, password: client.sessionPassword };
  });
  await original.world.runFor(100);
  original.stop(...ALL);
  for (const id of ALL) other.data(id).replaceWith(original.data(id).image());
  await other.start(...ALL);
  const [version, ...same] = ALL.map((id) => BOTH_WAYS.exec(reasonOf(other, id))?.[1]);
  expect([version, ...same]).toEqual(ALL.map(() => expect.stringContaining(version ?? 'version=')));

  for (const id of ALL) other.place(id, [...elsewhere(lines(...ALL)), version]);
  await other.start(...ALL);
  await other.start(2);
  expect(await other.at(2, (client) => client.getEphemerals(), { session })).toEqual(['/held']);

  await other.change(1, { leaving: ['3'] });
  await other.start(1, 2);
  expect([1, 2].map((id) => other.list(id)?.voters)).toEqual([
    [1, 2],
    [1, 2],
  ]);
  await other.write(1);
}

describe('a copy', () => {
  it('does not take the place of its original, when that restarts', () =>
    expectApart(LAYOUTS[0], 'a member restarts', [3]));

  describe.each(Object.keys(OUTAGES))('stays out while %s', { tags: ['long'] }, (outage) => {
    it.each(LAYOUTS)(`alone: ${TITLE}`, (layout) => expectApart(layout, outage, [3]));
    it.each(LAYOUTS)(`with the other copies: ${TITLE}`, (layout) => expectApart(layout, outage, ALL));
  });
});

describe('an ensemble that has moved', () => {
  it('serves with the version that its log names, keeps its sessions, and can change again', () =>
    expectToMove(LAYOUTS[0]));

  it('takes that version from the name of its dynamicConfigFile', async () => {
    const { original, other } = await twoSites(LAYOUTS[0]);
    original.stop(...ALL);
    for (const id of ALL) {
      other.folder(id).place('members.200000000', Buffer.from(elsewhere(lines(...ALL)).join('\n')));
      other.place(id, ['dynamicConfigFile=/conf/members.200000000']);
    }
    await other.start(...ALL);
    expect(await other.at(1, (client) => client.exists('/orders'))).toBeDefined();
  });

  it.each(LAYOUTS.slice(1))(`does so with ${TITLE}`, { tags: ['long'] }, expectToMove);
});

describe('a member is no copy', () => {
  it('if its settings spell all hosts in a new way', async () => {
    const { original } = await twoSites(LAYOUTS[0]);
    for (const id of ALL) original.world.network.setName(`s${id}.example`, `s${id}`);
    for (const id of ALL)
      original.place(
        id,
        lines(...ALL).map((each) => each.replace(/=s\d/, '$&.example')),
      );
    await original.start(...ALL);
    expect(ALL.map(original.mode).sort()).toEqual(['follower', 'follower', 'leader']);
  });

  async function moveThird() {
    const sites = await twoSites(LAYOUTS[0]);
    sites.original.stop(3);
    await sites.original.world.runFor(SETTLE_MS);
    await sites.original.change(1, { joining: elsewhere(lines(3)) });
    return sites;
  }

  it.each([
    ['the other members', [...lines(1, 2), ...elsewhere(lines(3))]],
    ['only the hosts to which the others will move', elsewhere(lines(...ALL))],
  ])('if a reconfig has moved it, and its settings name %s', async (_, list) => {
    const { original, other } = await moveThird();
    other.place(3, list);
    await other.start(3);
    expect(other.mode(3)).toBe('follower');
    expect(original.log).not.toContain('stays out');
  });

  it('once a reconfig has moved it, although it has started before that', async () => {
    const { original, other } = await twoSites(LAYOUTS[0]);
    original.stop(3);
    await other.start(3);
    expect(other.whyOut(3)).toMatch(BOTH_WAYS);
    await original.change(1, { joining: elsewhere(lines(3)) });
    expect(other.mode(3)).toBe('follower');
  });

  it('if a reconfig has moved it, and a stranger has its former address', async () => {
    const { original, other } = await moveThird();
    original.data(3).replaceWith(new Map());
    original.folder(3).replaceWith(new Map());
    original.place(3, lines(3));
    await original.start(3);
    await other.start(3);
    expect([original.mode(3), other.mode(3)]).toEqual(['leader', 'follower']);
    expect(original.log).not.toContain('stays out');
  });
});
