// @module-tag long
/** Walks the lines of `counter-end.fixture.ts`. `test/interop/recipes/counter-end.test.ts` does that on Apache's server. */
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Line } from '../../../recipes/src/ownership/line.ts';
import { namingOf } from '../../../recipes/src/ownership/naming.ts';
import { OwnedZnode } from '../../../recipes/src/ownership/owned-znode.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { agedPathsOf, ORDERED_LINES } from '../../support/recipes/counter-end.fixture.ts';
import { ageZnodes, COUNTER_MAX } from '../../support/simulator/old-age.ts';

describe.each([
  ['wraps', false],
  ['stops', true],
])('where the counter of a path %s, this keeps its order or refuses', (_title, stops) => {
  it.each(Object.entries(ORDERED_LINES))('%s', async (_name, line) => {
    const run = await connected();
    const { client: one, other } = run;
    const { tree } = run.server.database;
    for (const path of agedPathsOf('/old', line)) await run.perform(() => one.ensurePath(path));
    ageZnodes(tree, { versionEnd: COUNTER_MAX, stepsMax: 1, stops });
    await run.perform(() => line.check({ one, other, path: '/old', stops }));
  });
});

it('where the counter stops, a contender whose reply came late does not wait for a younger one of its client', async () => {
  const run = await connected();
  const { client } = run;
  await run.perform(() => client.create('/old'));
  ageZnodes(run.server.database.tree, { versionEnd: COUNTER_MAX, stepsMax: 1, stops: true });
  const [older, younger] = ['lock--2147483648', 'lock-2147483647'] as const;
  const predecessors = await run.perform(async () => {
    const znodes: OwnedZnode[] = [];
    for (const name of [older, younger])
      znodes.push(new OwnedZnode(client, await client.create(`/old/${name}`, { storingStat: true }), { id: '' }));
    const naming = namingOf(client, '/old', { lineName: 'lock-', report: (error) => expect.unreachable(`${error}`) });
    const line = Line.enter(client, '/old', naming);
    const places = znodes.toReversed().map((znode) => line.join(znode, naming, false));
    return await Promise.all(places.map((place) => place.predecessors(new AbortController().signal)));
  });
  expect(predecessors).toEqual([[older], []]);
});

it('no other recipe makes sequential znodes, or sorts by their numbers', () => {
  const folder = new URL('../../../recipes/src/', import.meta.url);
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => /(?<!\.test|\.fixture)\.ts$/.test(name))
    .filter((name) => /_SEQUENTIAL\b|\blineUp\(|\breadListing\(/.test(readFileSync(new URL(name, folder), 'utf8')));
  // Instances and persistent nodes may be sequential, but form no line.
  const known = ['discovery', 'znode', 'election', 'jobs', 'lock', 'ownership', 'queue'];
  expect([...new Set(files.map((name) => name.split(/[\\/]/)[0]))].sort()).toEqual(known.sort());
});
