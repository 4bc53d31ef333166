/**
 * `npm run bench -- recipes`: the four uses beside Java Curator on Apache's server. `recipes-process.ts` and
 * `FourUses.java` do the same, and print a figure for each row. They take turns, each in a new process with eight
 * sessions, and warm up first. Both servers sync every write. A round takes about two minutes.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from 'zookeeper-client-ts';
import { median, printTable } from './rates.ts';
import { MeasuredServer, makes, untilIdle } from './servers.ts';

export const CURATOR_JARS = [
  'curator-recipes',
  'curator-framework',
  'curator-client',
  'zookeeper',
  'zookeeper-jute',
  'guava',
  'slf4j-api',
  'slf4j-nop',
].map((name) => `/usr/share/java/${name}.jar`);

const TREE = { path: '/tree', folders: 100, leaves: 199, data: 'x'.repeat(100) };

interface Column {
  readonly title: string;
  /** The program gets a root of its own, and the tree's path, as further arguments. */
  readonly command: readonly [file: string, ...args: string[]];
  /** Row → its figure of each round. */
  readonly figures: Map<string, number[]>;
}

export async function recipes(rounds: number): Promise<void> {
  if (!CURATOR_JARS.every(existsSync) || !makes().includes('Apache ZooKeeper'))
    return console.log('without the recipes: they need a JDK, libzookeeper-java and libcurator-recipes-java');
  await using own = await MeasuredServer.start('ours');
  await using apache = await MeasuredServer.start('Apache ZooKeeper');
  for (const { hosts } of [own, apache]) await plantTree(hosts);
  const ours = [process.execPath, fileURLToPath(new URL('recipes-process.js', import.meta.url))] as const;
  const source = fileURLToPath(new URL('../FourUses.java', import.meta.url));
  const java = ['java', '-Dzookeeper.sasl.client=false', '-cp', CURATOR_JARS.join(':'), source] as const;
  const columns: Column[] = [
    { title: 'on our server', command: [...ours, own.hosts], figures: new Map() },
    { title: "on Apache's", command: [...ours, apache.hosts], figures: new Map() },
    { title: 'Curator', command: [...java, apache.hosts], figures: new Map() },
  ];
  for (let round = 0; round < rounds; round++) {
    for (const [index, column] of columns.entries()) await measure(column, `/run-${round}-${index}`);
  }
  console.log(`Medians of ${rounds} rounds.\n`);
  const rows = [...(columns[0]?.figures.keys() ?? [])].map((row) => toRow(row, columns));
  printTable(['measure', ...columns.map(({ title }) => title), 'times better'], rows);
}

async function plantTree(hosts: string): Promise<void> {
  await using client = await connect(hosts);
  const { op } = client;
  await client.create(TREE.path);
  for (let number = 0; number < TREE.folders; number++) {
    const folder = `${TREE.path}/${number}`;
    const leaves = Array.from({ length: TREE.leaves }, (_, leaf) =>
      op.create(`${folder}/${leaf}`, { data: TREE.data }),
    );
    await client.transaction([op.create(folder), ...leaves]);
  }
}

async function measure({ command: [file, ...args], figures }: Column, root: string): Promise<void> {
  await untilIdle();
  const { stdout } = await promisify(execFile)(file, [...args, root, TREE.path]);
  for (const line of stdout.trim().split('\n')) {
    const [row = '', figure] = line.split('\t');
    figures.set(row, [...(figures.get(row) ?? []), Number(figure)]);
  }
}

function toRow(row: string, columns: readonly Column[]): string[] {
  const medians = columns.map(({ figures }) => median(figures.get(row) ?? []));
  const theirs = medians.at(-1) ?? Number.NaN;
  const ratios = medians.slice(0, -1).map((ours) => (row.endsWith('per second') ? ours / theirs : theirs / ours));
  const figures = medians.map((figure) => figure.toLocaleString('en', { maximumSignificantDigits: 3 }));
  return [row, ...figures, ratios.map((ratio) => ratio.toFixed(2)).join('; ')];
}
