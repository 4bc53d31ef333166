/** A reconfiguration moves the client port that the member's line names. It never opens a plain port for a TLS port. */
// @module-tag long
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { connect as connectClient } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { alice, askOverTls, exchange, HOST, ofServer, writeStores } from '../../support/server/tls.fixture.ts';
import { ConfiguredServer } from './configured-servers.fixture.ts';

/** A lone voter. In the texts, A is its TLS port at the start, and B and C are further ports. */
async function member(settings: string, listed: string) {
  const [quorum, election, ...ports] = await freePorts(5);
  const filled = (text: string) => text.replace(/\b[ABC]\b/g, (name) => `${ports['ABC'.indexOf(name)]}`);
  const lineWith = (port: string) =>
    `server.1=${HOST}:${quorum}:${election};${filled(port).replace(/\d+/g, `${HOST}:$&`)}`;
  const server = await ConfiguredServer.alone();
  mkdirSync(server.dataDir);
  writeFileSync(join(server.dataDir, 'myid'), '1');
  writeFileSync(server.zooCfg, readFileSync(server.zooCfg, 'utf8').replace(/^clientPort=.*\n/m, ''));
  const lines = [
    ...['standaloneEnabled=false', 'reconfigEnabled=true', 'skipACL=yes', '4lw.commands.whitelist=ruok'],
    ...[filled('secureClientPort=A'), `secureClientPortAddress=${HOST}`, filled(settings), lineWith(listed)],
  ];
  appendFileSync(server.zooCfg, [...lines, ...writeStores(server.folder, 'ssl', ofServer), ''].join('\n'));
  const kindOf = async (port: number): Promise<string> => {
    if ((await askOverTls(port, alice)) === 'imok') return 'tls';
    return (await exchange(connect(port, HOST), 'ruok')) === 'imok' ? 'plain' : '-';
  };
  return {
    server,
    filled,
    /** What A, B and C speak. */
    kinds: async () => (await Promise.all(ports.map(kindOf))).join(' '),
    async reconfig({ secureAddress, adminAddress }: ZooKeeperServer, port: string): Promise<void> {
      const isReady = async () => (await fetch(`http://${HOST}:${adminAddress?.port}/ready`)).ok;
      await expect.poll(isReady, { interval: 10 }).toBe(true);
      await using client = await connectClient(`${HOST}:${secureAddress?.port}`, { tls: alice });
      await client.zookeeper.reconfig({ newMembers: [lineWith(port)] });
    },
  };
}

it.each([
  { settings: '', lines: ['A', 'B'], open: '- tls -' },
  { settings: '', lines: ['A', 'B', 'C'], open: '- - tls' },
  { settings: '', lines: ['A', 'B', 'A'], open: 'tls - -' },
  { settings: '', lines: ['', 'B'], open: '- tls -' },
  { settings: '', lines: ['A', '', 'B'], open: '- tls -' },
  { settings: 'client.portUnification=true', lines: ['A', 'B'], open: '- tls -' },
  { settings: 'clientPort=C', lines: ['A', 'B'], open: '- tls plain' },
  { settings: 'clientPort=C', lines: ['A', 'C', 'B'], open: 'tls plain -' },
  { settings: 'clientPort=C', lines: ['', 'B'], open: 'tls plain -' },
  { settings: '', lines: ['C', 'B'], open: 'tls plain -' },
  { settings: '', lines: ['C', ''], open: 'tls - plain' },
  { settings: '', lines: ['C;A', 'C;B'], open: '- tls plain' },
  { settings: '', lines: ['C;A', 'A;C'], open: 'plain - tls' },
  { settings: '', lines: ['C;A', ';A'], open: 'tls - -' },
  { settings: '', lines: ['A', 'B;A'], open: 'tls plain -' },
  { settings: '', lines: ['A', 'A;B'], open: 'plain tls -' },
  { settings: 'clientPort=C', lines: ['A', ';B'], open: '- tls plain' },
])('with $settings and the listed ports $lines, the ports speak $open', async (row) => {
  const [first = '', ...later] = row.lines;
  // Without a zoo.cfg, a restart has only the lists in the data folder.
  for (const hasZooCfg of [true, false]) {
    const { server, kinds, reconfig } = await member(row.settings, first);
    for (const changes of [later, []]) {
      const { config } = await readZooCfg(server.zooCfg);
      await using running = await ZooKeeperServer.start(hasZooCfg ? config : { ...config, configFile: undefined });
      for (const port of changes) {
        await reconfig(running, port);
        const moved = 'ABC'.indexOf(port.at(-1) ?? '-');
        if (moved >= 0) await expect.poll(async () => (await kinds()).split(' ')[moved]).not.toBe('-');
      }
      if (changes.length > 0) await expect.poll(kinds, { interval: 10 }).toBe(row.open);
      else expect(await kinds()).toBe(row.open);
    }
  }
});

it('the line alone opens the TLS port, which stays when a later line omits it', async () => {
  const { server, kinds, reconfig } = await member('', 'C;A');
  writeFileSync(server.zooCfg, readFileSync(server.zooCfg, 'utf8').replace(/^secureClientPort.*\n/gm, ''));
  await reconfig((await server.start()).running, 'B');
  await expect.poll(kinds, { interval: 10 }).toBe('tls plain -');
  await server.start();
  expect(await kinds()).toBe('tls plain -');
});

it('a member refuses to start if its zoo.cfg has lost the move of its TLS port', async () => {
  const { server, kinds, reconfig, filled } = await member('', 'A');
  await reconfig((await server.start()).running, 'B');
  await expect.poll(kinds, { interval: 10 }).toBe('- tls -');
  await server.stop();
  appendFileSync(server.zooCfg, filled('secureClientPort=A\n'));
  await expect(server.start()).rejects.toThrow(filled('set secureClientPort=B'));
});
