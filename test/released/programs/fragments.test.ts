/** Some pages say what their code prints, in a comment `// → …`. Each block of such a page runs on a server of its own. */
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { format } from 'node:util';
import { TestingServer } from 'curator-ts/testing';
import { expect, inject, it } from 'vitest';
import { blocksOf } from '../../support/manual/document-blocks.fixture.ts';
import { pagesOf } from '../documented-names.js';
import { partsOf } from './manual.ts';

const blocks = pagesOf(inject('project'))
  .filter(([, text]) => text.includes('// → '))
  .flatMap(([path, text]) => blocksOf(text).map(({ line, code }) => [`${basename(path)}-${line}`, code]));

it.each(blocks)('%s prints what its comments say', async (name, code) => {
  const { imports, body } = partsOf(code);
  const file = join(inject('project'), `${name}.ts`);
  const start = "export { connect } from 'curator-ts';\nexport async function run({ client, console }) {";
  writeFileSync(file, [imports, start, body, '}'].join('\n'));
  const { connect, run } = await import(file);

  await using server = await TestingServer.start({ extendedTypesEnabled: true });
  await using client = await connect(server.connectString);
  const printed = [];
  client.on('error', (error) => printed.push(error));
  await run({ client, console: { ...console, log: (...values) => printed.push(format(...values)) } });
  expect(printed).toEqual(code.match(/(?<=\/\/ → ).*/g) ?? []);
});
