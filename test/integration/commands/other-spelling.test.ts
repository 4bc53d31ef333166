/** Folders whose names are not ASCII. Apache ZooKeeper reads zoo.cfg as Latin-1, and so stores its data under other names. */
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { readFolders } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { zkserver } from './folder-tools.fixture.ts';
import { ServerProcess } from './server-process.fixture.ts';

const inLatin1 = (name: string): string => Buffer.from(name).toString('latin1');

/** Puts each line in place of the one with its key. */
function replaceLines(zooCfg: string, lines: readonly string[]): void {
  const keyOf = (line: string) => line.split('=')[0];
  const kept = readFileSync(zooCfg, 'utf8')
    .split('\n')
    .filter((line) => !lines.map(keyOf).includes(keyOf(line)));
  writeFileSync(zooCfg, [...kept, ...lines].join('\n'));
}

const offered = (message: string, choice: string): string[] =>
  [...message.matchAll(new RegExp(`${choice}: +(.*)`, 'g'))].map(([, line = '']) => line);

it('a server uses the folders as they are written, and does not start without data under their other spelling', {
  tags: ['long'],
}, async () => {
  const server = await ServerProcess.alone('relativeToConfig=true', 'dataDir=données', 'dataLogDir=voilà');
  const { folder, zooCfg } = server;
  await (await (await server.start()).connect()).create('/kept');
  await server.stop();
  for (const name of ['données', 'voilà']) renameSync(join(folder, name), join(folder, inLatin1(name)));

  const message = await zkserver('start-foreground', zooCfg);
  for (const name of ['données', 'voilà']) {
    expect(message).toContain(
      `this means ${join(folder, name)}, but there is data in ${join(folder, inLatin1(name))},`,
    );
    expect(existsSync(join(folder, name))).toBe(false);
  }
  replaceLines(zooCfg, offered(message, 'to use that data'));
  expect(await (await server.start()).names()).toEqual(['kept']);
});

it.each([
  'start',
  'start-foreground',
  'stop',
  'restart',
  'status',
  'print-cmd',
  'initialize --force --configfile',
  'cleanup -n 3 --configfile',
  'recover --accept-loss',
  'backup --to none --login none',
  'install-step check',
])('zkserver %s refuses the other spelling, and creates nothing', async (command) => {
  const { folder, zooCfg } = await ServerProcess.alone();
  appendFileSync(zooCfg, `dataDir=${toPropertyValue(folder)}/données\n`);
  mkdirSync(join(folder, 'donnÃ©es', 'version-2'), { recursive: true });
  const before = readdirSync(folder);
  expect(await zkserver(...command.split(' '), zooCfg)).toMatch(
    /^[12] .*zoo\.cfg:6: dataDir: this means .*données, .*donnÃ©es,/s,
  );
  expect(readdirSync(folder)).toEqual(before);
});

it.each([
  ['données', 'donnÃ©es'],
  ['voilà', 'voilÃ\u00a0'],
  ['voilà', 'voilÃ'],
  ['李\\u00e9', `${inLatin1('李')}é`],
  // Apache ZooKeeper has written this line, when it replaced the list of servers.
  ['voilÃ\u00a0', 'voilÃ\u00a0'],
])('if both %s and %s hold data, each offered line chooses one', async (written, other) => {
  const { folder, zooCfg } = await ServerProcess.alone('relativeToConfig=true', `dataDir=${written}`);
  const name = written.replace('\\u00e9', 'é').trim();
  for (const each of [name, other]) {
    mkdirSync(join(folder, each));
    writeFileSync(join(folder, each, 'myid'), '1');
  }
  const message = await zkserver('status', zooCfg);
  expect(message).toContain('there is also data in');
  const folders = ['to use that data', 'to leave it out'].map((choice) => {
    replaceLines(zooCfg, offered(message, choice));
    return readFolders({ file: zooCfg, flags: {} }).dataDir;
  });
  expect(folders).toEqual([join(folder, other), join(folder, name)]);
});

it.each([
  ['Windows-1250', 'dataDir', '7573b3756769'],
  ['Windows-1251', 'dataLogDir', 'e4e0ededfbe5'],
  ['Windows-1252', 'dataDir', '639c7572'],
  ['GBK', 'dataDir', 'cafdbedd'],
])('the error for a zoo.cfg in %s offers the %s that keeps the stored data', async (_, key, hex) => {
  const { folder, zooCfg } = await ServerProcess.alone('relativeToConfig=true');
  const stored = Buffer.from(hex, 'hex').toString('latin1');
  replaceLines(zooCfg, [`${key}=`]);
  appendFileSync(zooCfg, `${stored}\r\n`, 'latin1');
  const message = await zkserver('status', zooCfg);
  expect(message).toContain('save the file as UTF-8');
  replaceLines(zooCfg, offered(message, 'to use that data'));
  expect(readFolders({ file: zooCfg, flags: {} })[key]).toBe(join(folder, stored));
});
