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
  const lineWith = (port: string) => `server.1=${HOST}:${quorum}:${election}${port && `;${HOST}:${filled(port)}`}`;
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
])('with $settings and the listed ports $lines, the ports speak $open', async (row) => {
  const [first = '', ...later] = row.lines;
  const { server, kinds, reconfig } = await member(row.settings, first);
  await server.start();
  for (const port of later) {
    await reconfig(server.running, port);
    if (port !== '') await expect.poll(async () => (await kinds()).split(' ')['ABC'.indexOf(port)]).not.toBe('-');
  }
  await expect.poll(kinds, { interval: 10 }).toBe(row.open);
  await server.start();
  expect(await kinds()).toBe(row.open);
});

it('a server without a zoo.cfg finds its moved TLS port in the data folder', async () => {
  const { server, kinds, reconfig } = await member('', 'A');
  const { config } = await readZooCfg(server.zooCfg);
  for (const isFirst of [true, false]) {
    await using running = await ZooKeeperServer.start({ ...config, configFile: undefined });
    if (isFirst) await reconfig(running, 'B');
    await expect.poll(kinds, { interval: 10 }).toBe('- tls -');
  }
});

it('a member refuses to start if its zoo.cfg has lost the move of its TLS port', async () => {
  const { server, kinds, reconfig, filled } = await member('', 'A');
  await reconfig((await server.start()).running, 'B');
  await expect.poll(kinds, { interval: 10 }).toBe('- tls -');
  await server.stop();
  appendFileSync(server.zooCfg, filled('secureClientPort=A\n'));
  await expect(server.start()).rejects.toThrow(filled('set secureClientPort=B'));
});
