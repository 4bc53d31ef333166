/** The names in the manual's prose and tables exist, and belong to what they are given for. The compiler checks its code blocks. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { pagesIn } from '../../support/manual/pages.fixture.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const filesIn = (folder: string): string[] =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));

const proseOf = (page: string): string => read(page).replace(/^```.*?^```/gms, '');
const codeIn = (text: string): string[] => text.match(/`[^`]+`/g) ?? [];
/** Only names of several words: a single one, such as `data`, is found anywhere. */
const namesIn = (text: string): string[] =>
  codeIn(text).flatMap((code) => code.match(/(?<![\w…+])[A-Za-z][a-z]+[A-Z]\w*(?!\w|\.sh)/g) ?? []);

/** The rows of each table, its heading first. */
const tablesOf = (text: string): string[][][] =>
  (text.match(/(^\|.*\n)+/gm) ?? []).map((table) =>
    table
      .trim()
      .split('\n')
      .filter((_, index) => index !== 1)
      .map((row) =>
        row
          .split(/(?<!\\)\|/)
          .slice(1, -1)
          .map((cell) => cell.trim()),
      ),
  );

describe('each name exists in the sources', () => {
  const FOLDERS = ['protocol', 'client', 'recipes', 'server', 'console', 'simulator', 'nestjs', 'package'].map(
    (name) => `${name}/src`,
  );
  // Comments can be as outdated as the manual, and the habits list the names that we don't have.
  const words = new Set(
    [...FOLDERS, 'deploy/chart', 'monitoring']
      .flatMap(filesIn)
      .filter((file) => /\.(tsx?|ya?ml|tpl)$/.test(file) && !/\.(test|fixture)\.ts$|\/habits\//.test(file))
      .flatMap(
        (file) =>
          read(file)
            .replace(/^\s*(\/\*\*|\*|\/\/).*/gm, '')
            .match(/\w+/g) ?? [],
      ),
  );

  /** Names of other software, and a file name with a placeholder. */
  const FOREIGN = new Set([
    ...['codeSplitting', 'rolldownOptions', 'isolatedModules', 'enableShutdownHooks'],
    ...['concatMap', 'fromEvent', 'bufferTime', 'bufferCount'],
    ...['preStop', 'authorityKeyIdentifier', 'disabledAlgorithms', 'choppedN'],
  ]);

  /** Another test compares the settings that the server ignores with Apache's list. */
  const ownTextOf = (page: string): string => proseOf(page).replace(/^### Ignored settings.*?(?=^## )/ms, '');

  it('on the pages about our own software', () => {
    const pages = pagesIn('docs/start', 'docs/guides', 'docs/operate', 'docs/reference');
    const named = pages.flatMap((page) => namesIn(ownTextOf(page)).map((name) => ({ page, name })));
    expect(named.length).toBeGreaterThan(500);
    expect(named.filter(({ name }) => !words.has(name) && !FOREIGN.has(name))).toEqual([]);
  });

  it('in the column "here" of the pages for those who move', () => {
    const names = pagesIn('docs/migrate')
      .flatMap((page) => tablesOf(proseOf(page)))
      .flatMap(([heading = [], ...rows]) => rows.flatMap((row) => namesIn(row[heading.indexOf('here')] ?? '')));
    expect(names.length).toBeGreaterThan(50);
    expect(names.filter((name) => !words.has(name))).toEqual([]);
  });
});

describe('each option belongs to its class or function', () => {
  const API = filesIn('docs/reference/api').filter((file) => file.endsWith('.md'));

  /** What the API reference declares on the page of a name, and on the pages of the types that its signatures use. */
  function membersOf(owner: string): string[] {
    const page = API.find((file) => file.endsWith(`/${owner}.md`));
    if (page === undefined) throw new Error(`the API reference has no page for ${owner}`);
    const linked = [...read(page).matchAll(/\]\(([\w./-]+\.md)\)/g)].map(([, link = '']) => join(dirname(page), link));
    return [page, ...linked.filter((file) => !file.endsWith('README.md') && existsSync(join(root, file)))].flatMap(
      (file) => read(file).match(/\w+(?=\??`:|\??` \||\(\)$)/gm) ?? [],
    );
  }

  const strangers = (names: readonly string[], owners: readonly string[]): string[] => {
    const members = new Set([...owners, ...owners.flatMap(membersOf)]);
    return names.filter((name) => !members.has(name));
  };

  /** Whose options or calls the tables of a page list. */
  const OWNERS: Record<string, readonly string[]> = {
    'docs/guides/configuration.md': ['Model'],
    'docs/guides/counters.md': ['DistributedAtomicLong'],
    'docs/guides/in-a-service.md': ['connect'],
    'docs/guides/jobs.md': ['JobQueue'],
    'docs/guides/locks.md': ['LockManager'],
    'docs/guides/monitoring.md': ['collectMetrics', 'collectSpans'],
    'docs/guides/nestjs.md': ['CuratorModuleOptions'],
    'docs/guides/queues.md': ['DistributedQueue'],
    'docs/guides/schedules.md': ['schedule'],
    'docs/guides/shards.md': ['shards'],
    'docs/guides/simulate.md': ['simulate', 'SimulatedWorld'],
    'docs/guides/testing.md': ['TestingServer'],
    'docs/guides/watching.md': ['CuratorCache', 'TreeCache', 'WatchStreamOptions'],
    'docs/guides/znodes.md': ['CuratorFramework'],
    'docs/reference/client.md': ['connect'],
  };

  const listedOn = (page: string): string[] =>
    tablesOf(proseOf(page))
      .filter(([heading]) => /^(option|call)\b/.test(heading?.[0] ?? ''))
      .flatMap(([, ...rows]) => rows.flatMap(([first = '']) => first.match(/(?<=`)\w+/g) ?? []));

  it.each(Object.entries(OWNERS))('in the tables of %s', (page, owners) => {
    expect(listedOn(page)).not.toEqual([]);
    expect(strangers(listedOn(page), owners)).toEqual([]);
  });

  it('no guide has such a table without an owner', () => {
    expect(pagesIn('docs/guides').filter((page) => listedOn(page).length > 0 && !(page in OWNERS))).toEqual([]);
  });

  const symptoms = proseOf('docs/operate/on-call.md').split(/^#+ /m);

  it.each(['JobQueue', 'DistributedQueue', 'schedule'])('in what the on-call page says of %s', (owner) => {
    const names = symptoms
      .filter((section) => section.includes(`\`${owner}\``))
      .flatMap((section) => section.match(/(?<=`)[a-z][A-Za-z]*(?=`)/g) ?? []);
    expect(names).not.toEqual([]);
    expect(strangers(names, [owner, 'connect'])).toEqual([]);
  });
});
