/** Some pages say what their code prints, in a comment `// → …`. Each block of such a page runs on a server of its own. */
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { format } from 'node:util';
import { expect, inject, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { blocksOf, withImports } from '../../support/manual/document-blocks.fixture.ts';
import { pagesOf } from './manual.ts';

/** Corrections: what a block prints after the lines that its page promised. */
const ADDED = {
  // Closing a latch did not call `notLeader`, so the listener's work went on beside the next leader.
  '0102efa recipes.md-114': [expect.stringMatching(/^leading no more: \S+ is no longer held: it was released$/)],
};

const blocks = pagesOf(inject('project'))
  .filter(([, text]) => text.includes('// → '))
  .flatMap(([path, text]) => blocksOf(text).map(({ line, code }) => [`${basename(path)}-${line}`, code]));

it.each(blocks)('%s prints what its comments say', async (name, code) => {
  const { imports, body } = withImports(code);
  const file = join(inject('project'), `${name}.ts`);
  const start =
    "export { connect } from 'zookeeper-client-ts';\nexport async function run({ client, console, step, store }) {";
  writeFileSync(file, [imports, start, body, '}'].join('\n'));
  const { connect, run } = await import(file);

  await using server = await TestingServer.start({ extendedTypesEnabled: true });
  await using client = await connect(server.connectString);
  const printed = [];
  client.on('error', (error) => printed.push(error));
  const step = async (token) => expect(await setImmediate(token)).toBeTypeOf('bigint');
  await run({
    client,
    console: { ...console, log: (...values) => printed.push(format(...values)) },
    step,
    store: { write: (_row, { fencingToken }) => step(fencingToken) },
  });
  const promised = code.match(/(?<=\/\/ → ).*/g) ?? [];
  expect(printed).toEqual([...promised, ...(ADDED[`${inject('commit')} ${name}`] ?? [])]);
});
