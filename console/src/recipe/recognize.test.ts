import { expect, it } from 'vitest';
import { nameOf, parentOf, Znode } from 'zookeeper-client-ts';
import { toSessionId } from 'zookeeper-client-ts/internal';
import { type LookUp, MISSING, type Summary } from '../znode/summary.ts';
import { recognize } from './recognize.ts';
import { survey } from './survey.ts';

type Tree = Record<string, string | Buffer>;

/** Data that begins with `@` makes a znode ephemeral. Parents are implied. */
function lookUpIn(tree: Tree): LookUp {
  const znodes = new Map<string, Summary & { children: string[] }>();
  const add = (path: string): string[] => {
    const known = znodes.get(path);
    if (known !== undefined) return known.children;
    const { data, stat } = Znode.of(path, tree[path] ?? '', {
      ephemeralOwner: toSessionId(tree[path]?.[0] === '@' ? 1n : 0n),
    });
    znodes.set(path, { data, stat, children: [], problem: undefined });
    if (path !== '/') add(parentOf(path)).push(nameOf(path));
    return add(path);
  };
  for (const path of Object.keys(tree)) add(path);
  for (const { stat, children } of znodes.values())
    Object.assign(Object(stat), { numChildren: children.sort().length, cversion: children.length });
  return (path) => znodes.get(path) ?? MISSING;
}

const surveyOf = (tree: Tree, places = {}, before = new Map()) =>
  survey({ open: [], roots: ['/'], found: [], ...places }, lookUpIn(tree), { before, membersMax: 1 });

it.each<[string, Tree, object[]]>([
  [
    'contenders by number, not by name',
    { '/a/_c_f-lock-0000000001': '@x', '/a/_c_0-lock-0000000002': '@y' },
    [{ members: [{ label: '@x' }, { label: '@y' }] }],
  ],
  [
    'numbers that wrap',
    { '/a/lock--2147483648': '@y', '/a/lock-2147483647': '@x' },
    [{ members: [{ label: '@x' }, { label: '@y' }] }],
  ],
  [
    'a selector by its path',
    { '/master/lock-0000000001': '@x', '/master/other': '' },
    [{ kind: 'election', isGuess: true, waiting: 0 }],
  ],
  [
    'a lock below a lock',
    { '/a/lock-0000000001': '@', '/a/b/lock-0000000001': '@' },
    [{ path: '/a' }, { path: '/a/b' }],
  ],
  [
    'locks in a folder that is named like a part',
    { '/a': '', '/a-locks/b/lock-0000000001': '@' },
    [{ path: '/a-locks/b' }],
  ],
  ['no lock in numbered blocks', { '/a/block-0000000001': '' }, []],
  ['no queue in the locks of a queue', { '/held/queue-0000000001': '@' }, []],
  [
    'the oldest item of a priority queue',
    { '/q/queue-1000000010000000002': '', '/q/queue-1000000090000000001': '' },
    [{ variant: 'Priority queue', members: [{ label: 'queue-1000000090000000001' }] }],
  ],
  ['a delay queue', { '/q/queue-|19B76DAA800|0000000001': '' }, [{ variant: 'Delay queue' }]],
  [
    'an empty queue by its producers',
    { '/q': '', [`/q-producers/${'a'.repeat(32)}`]: '@' },
    [{ kind: 'queue', waiting: 0 }],
  ],
  [
    'a schedule, and no election',
    { '/master/lock-0000000001': '@x', '/master-schedule-state': '{}', '/master-last-run': '' },
    [{ kind: 'schedule', path: '/master', members: [{ label: '@x' }] }],
  ],
  [
    'a schedule without instances',
    { '/s-schedule-state': '{}', '/s-last-run': '' },
    [{ kind: 'schedule', path: '/s', active: 0 }],
  ],
  [
    'an earlier oncePerPeriod',
    { '/s/lock-0000000001': '@x', '/s-last-run': '' },
    [{ kind: 'schedule', isGuess: true }],
  ],
  ['no schedule in a name alone', { '/s': '', '/s-last-run': '', '/t-last-run': '', '/..-schedule-state': '' }, []],
  ['a negative counter', { '/n': Buffer.of(255, 255, 255, 254) }, [{ value: '-2' }]],
  ['no counter in 3, 5 or 9 bytes', { '/a': Buffer.alloc(3), '/b': Buffer.alloc(5), '/c': Buffer.alloc(9) }, []],
  ['no counter in settings', { '/port': '8080', '/flag': 'true', '/accounts/limit': '5' }, []],
  ['no value of a secret counter', { '/secret': Buffer.of(0, 1, 2, 3) }, [{ value: '••••••' }]],
  [
    'shards with their instances, and no lock for each key',
    {
      '/master': '{"shards":1}',
      [`/master/members/${'0'.repeat(36)}_1f_1-${'0'.repeat(12)}_web`]: '@',
      '/master/members/stranger': '',
      '/master/keys/a/__WRIT__0000000000': '@web',
    },
    [{ kind: 'shards', active: 1 }],
  ],
  ['no shards in a setting of that name', { '/s': '{"shards":4}' }, []],
  ['no barrier in an empty folder for barriers', { '/barriers': '' }, []],
  ['no service in broken JSON', { '/s/a': '{"registrationTimeUTC"' }, []],
])('recognizes %s', (_, tree, recipes) => {
  expect([...surveyOf(tree).recipes.values()]).toMatchObject(recipes);
});

it('looks at the children of open folders, and no deeper', () => {
  const found = surveyOf({ '/a/lock-0000000001': '@', '/b/c/lock-0000000001': '@' }, { roots: [], open: ['/'] });
  expect([[...found.recipes.keys()], found.unopened]).toEqual([['/a'], ['/b']]);
});

it('keeps a deserted election while its path exists', () => {
  const { recipes } = surveyOf({ '/a/latch-0000000001': '@' });
  expect(surveyOf({ '/a': '' }, {}, recipes).recipes.get('/a')).toMatchObject({ kind: 'election', members: [] });
  expect(surveyOf({ '/b': '' }, {}, recipes).recipes.size).toBe(0);
});

it('estimates the age of a queue whose first items have just been taken', () => {
  const lookUp = lookUpIn(
    Object.fromEntries(Array.from({ length: 10 }, (_, index) => [`/q/qn-000000000${index}`, ''])),
  );
  Object.assign(Object(lookUp('/q/qn-0000000008')?.stat), { ctime: 8 });
  expect(recognize('/q', (path) => (/[0-3]$/.test(path) ? MISSING : lookUp(path)))?.oldestAt).toBe(8);
});

it('examines 10,000 znodes at most, and says so', () => {
  const tree = Object.fromEntries(
    Array.from({ length: 10_100 }, (_, index) => [`/${index % 9}/${index}`, Buffer.alloc(4)]),
  );
  const { recipes, omissions } = surveyOf(tree);
  expect([recipes.size, omissions]).toEqual([9990, [expect.stringContaining('Only 10,000 znodes')]]);
});

it.each([
  [2000, []],
  [2001, [expect.stringContaining('/a: only 2,000 of its children')]],
])('examines 2,000 of %i children, and says if there are more', (length, expected) => {
  const tree = Object.fromEntries(Array.from({ length }, (_, index) => [`/a/${index}`, Buffer.alloc(4)]));
  const { recipes, omissions } = surveyOf(tree);
  expect([recipes.size, omissions]).toEqual([2000, expected]);
});
