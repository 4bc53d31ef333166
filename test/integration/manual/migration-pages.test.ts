// @module-tag long
/**
 * Every code block of the pages for those who port a program runs, each on a server of its own. So does that of the concepts.
 * It prints what the comment `// → …` behind a `console.log` says. Names that a block neither declares nor imports come from the
 * packages, apart from `client`.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { format } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { blocksOf, withImports } from '../../support/manual/document-blocks.fixture.ts';

/** What a block finds, beside what the packages export. */
interface Surroundings {
  readonly client: CuratorFramework;
  /** Stands in for `console.log`. */
  readonly print: (...values: unknown[]) => void;
}

/** A block as a module whose `run` does what it does. */
function toModule(code: string): string {
  const { imports, body } = withImports(code);
  return [
    imports,
    'export async function run({ client, print }) {',
    body.replaceAll('console.log(', 'print('),
    '}',
    '',
  ].join('\n');
}

const promised = (code: string): string[] => [...code.matchAll(/\/\/ → (.*)/g)].map(([, text = '']) => text);

const PAGES = ['migrate/from-bullmq', 'migrate/from-curator', 'migrate/from-node-clients', 'start/concepts'].map(
  (name) => `docs/${name}.md`,
);

describe.each(PAGES)('%s', async (page) => {
  const blocks = blocksOf(await readFile(new URL(`../../../${page}`, import.meta.url), 'utf8'));
  let folder: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'recipes-'));
  });

  afterAll(async () => {
    await rm(folder, { recursive: true });
  });

  it('has code', () => {
    expect(blocks.length).toBeGreaterThan(0);
  });

  it.each(blocks.map((block, index) => ({ ...block, index })))('$heading: line $line', async ({ code, index }) => {
    const file = join(folder, `block-${index}.ts`);
    await writeFile(file, toModule(code));
    const { run } = (await import(pathToFileURL(file).href)) as { run(surroundings: Surroundings): Promise<void> };
    await using server = await TestingServer.start({ extendedTypesEnabled: true });
    await using client = await connect(server.connectString);
    const printed: string[] = [];
    const errors: unknown[] = [];
    client.on('error', (error) => errors.push(error));
    await run({
      client,
      print: (...values) => printed.push(format(...values)),
    });
    expect(printed).toEqual(promised(code));
    expect(errors).toEqual([]);
  });
});
