import { expect, it } from 'vitest';
import type { Reader } from '../../requests/reader.ts';
import type { Folder } from '../store/listing.ts';
import { Pages, type Section, walk } from './pages.ts';

const COUNT = 30_000;
const digits = (value: number, length: number) => value.toString(36).padStart(length, '0');
/** Their times rise, and their tickets fall. */
const NAMES = Array.from({ length: COUNT }, (_, time) => `${digits(time, 9)}-${digits(COUNT - time, 14)}`);
const BACKWARDS = [...NAMES].reverse();

function longState() {
  const lists = Array.from({ length: 16 }, (_, folder) => NAMES.filter((_, index) => index % 16 === folder));
  const folders = lists.map(
    ({ length }, index) => ({ folder: `${index}`, size: length, stat: { pzxid: 1n } }) as Folder,
  );
  const listed = { folders: 0 };
  const children = async (folder: string) => {
    listed.folders++;
    return lists[Number(folder)];
  };
  return { folders, listed, reader: { children } as Reader };
}

it.each<[string, Omit<Section, 'folders'>[], string[]]>([
  ['by time', [{ order: 'time' }], NAMES],
  ['by ticket', [{ order: 'ticket' }], BACKWARDS],
  ['newest first', [{ order: 'newest', cut: { side: 'after', time: 99 } }], BACKWARDS.slice(0, -100)],
  ['behind many that are cut off', [{ order: 'time', cut: { side: 'after', time: 28_999 } }], NAMES.slice(29_000)],
  ['with an exception', [{ order: 'time', except: { count: 1, has: (name) => name === NAMES[0] } }], NAMES.slice(1)],
  [
    'in two sections',
    [{ order: 'ticket', cut: { side: 'upTo', time: 25_099 } }, { order: 'time' }],
    [...BACKWARDS.slice(-25_100), ...NAMES],
  ],
])('the pages of a long state are in order, and list each folder at most twice: %s', async (_, kinds, expected) => {
  const { folders, listed, reader } = longState();
  const [pages, sections] = [new Pages(), kinds.map((kind) => ({ ...kind, folders }))];
  for (let offset = 0; offset <= expected.length; offset += 1000)
    expect(await pages.read(reader, sections, { offset, limit: 1000 })).toEqual(expected.slice(offset, offset + 1000));
  expect(listed.folders).toBeLessThanOrEqual(2 * sections.length * folders.length);
});

it.each(['time', 'newest'] as const)('a walk by %s goes on beyond the last page, in parts', async (order) => {
  const names = Array.from({ length: 110_003 }, (_, time) => `${digits(time, 9)}-`);
  const folders = [{ folder: '0', size: names.length } as Folder];
  const parts = [];
  for await (const part of walk({ children: async (_) => names } as Reader, [{ folders, order }])) parts.push(part);
  expect(parts.map(({ length }) => length)).toEqual([110_000, 3]);
  expect(parts[1]).toEqual(order === 'time' ? names.slice(-3) : names.slice(0, 3).reverse());
});
