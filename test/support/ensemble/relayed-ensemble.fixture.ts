/** An ensemble that its last member leads, and whose followers can be cut off from that leader. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { TcpProxy } from '../client/tcp-proxy.fixture.ts';
import { type EnsembleMember, EnsembleOfProcesses, type EnsembleOptions } from './ensemble-processes.fixture.ts';

/** Three members, which end with the test. */
export async function startRelayedEnsemble(options: EnsembleOptions) {
  const ensemble = await EnsembleOfProcesses.prepare(options);
  onTestFinished(() => ensemble.stop());
  const leader = ensemble.member(3);
  const links = await Promise.all([link(ensemble.member(1), leader), link(ensemble.member(2), leader)]);
  const quorum = ensemble.members.slice(1);
  await Promise.all(quorum.map((member) => ensemble.restart(member)));
  await ensemble.untilServing(quorum);
  await ensemble.startAll();
  expect(await leader.mode()).toBe('leader');
  return { ensemble, leader, links };
}

/** Puts a relay before the leader's quorum port. The election port needs none: a follower votes only after it has stopped serving. */
async function link(follower: EnsembleMember, leader: EnsembleMember) {
  const relay = await TcpProxy.start(leader.quorumPort);
  onTestFinished(() => relay.close());
  const file = join(follower.folder, 'zoo.cfg');
  const direct = `=${leader.host}:${leader.quorumPort}:`;
  await writeFile(file, (await readFile(file, 'utf8')).replace(direct, `=${relay.connectString}:`));
  return { follower, relay };
}
