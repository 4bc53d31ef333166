/** An ensemble of processes with `reconfigEnabled`, and what an operator does to it. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, vi } from 'vitest';
import { type CuratorFramework, ZooKeeperError } from 'zookeeper-client-ts';
import { connectThrough, treeOf, Writers } from './ensemble-checks.fixture.ts';
import {
  type EnsembleMember,
  EnsembleOfProcesses,
  ours,
  type Runner,
  settingsWith,
} from './ensemble-processes.fixture.ts';

/** A busy machine must not cause elections. A killed server is noticed without this limit. */
export const PATIENT = 'syncLimit=50';
export const RECONFIGURABLE = settingsWith(
  PATIENT,
  'reconfigEnabled=true',
  'standaloneEnabled=false',
  'skipACL=yes',
  'preAllocSize=256',
);

export const lineOf = (
  { id, host, quorumPort, electionPort, clientPort }: EnsembleMember,
  role = 'participant',
): string => `server.${id}=${host}:${quorumPort}:${electionPort}:${role};${host}:${clientPort}`;

export const zooCfgOf = ({ folder }: EnsembleMember): string => join(folder, 'zoo.cfg');

/** Gives a server a static list: the voters, and itself as an observer unless it is one of them. */
export async function writeList(member: EnsembleMember, voters: readonly EnsembleMember[]): Promise<void> {
  const settings = (await readFile(zooCfgOf(member), 'utf8')).replace(
    /^(server\.|clientPort|dynamicConfigFile).*\n/gm,
    '',
  );
  const lines = [
    ...voters.map((voter) => lineOf(voter)),
    ...(voters.includes(member) ? [] : [lineOf(member, 'observer')]),
  ];
  await writeFile(zooCfgOf(member), `${settings}${lines.join('\n')}\n`);
}

/** Waits until each of these servers serves with exactly these voters. */
export async function untilVoters(voters: readonly EnsembleMember[], servers = voters): Promise<void> {
  const votersAt = async (server: EnsembleMember) =>
    [...(await server.ask('conf')).matchAll(/^server\.(\d+)=.*participant/gm)].map(([, id]) => id).sort();
  for (const server of servers) {
    try {
      await expect.poll(() => votersAt(server)).toEqual(voters.map(({ id }) => String(id)).sort());
    } catch (cause) {
      throw new Error(`server ${server.id} says at last:\n${(await server.output()).slice(-3000)}`, { cause });
    }
  }
}

/** Repeats a change until it is acknowledged. A server may still be synchronizing, or the leader may die. */
export async function insist(
  client: CuratorFramework,
  change: { joining?: string[]; leaving?: string[] },
): Promise<void> {
  const attempt = () =>
    client.reconfig(change).then(
      () => 'done',
      (error) => (error instanceof ZooKeeperError ? error.code : error),
    );
  await expect.poll(attempt, { interval: 100 }).toBe('done');
}

export async function expectWritten(members: readonly EnsembleMember[], paths: readonly string[]): Promise<void> {
  for (const member of members) {
    // Only a lost connection is retried.
    const tree = await vi.waitFor(() => treeOf(member), { timeout: 120_000 });
    expect(paths.filter((path) => tree[path] === undefined)).toEqual([]);
  }
}

/**
 * Grows an ensemble from one server to five, replaces each member, and shrinks it to one. Each step has a kill -9: of
 * the leader or of another server, during the change or right after it. All clients know only the first server.
 * @param runners ten
 */
export async function growReplaceShrink(runners: readonly Runner[]): Promise<void> {
  await using ensemble = await EnsembleOfProcesses.prepare({ runners, settings: RECONFIGURABLE });
  let voters = [ensemble.member(1)];
  const launch = async (member: EnsembleMember): Promise<void> => {
    await writeList(member, voters);
    await ensemble.restart(member);
  };
  await launch(ensemble.member(1));
  await untilVoters(voters);
  await using writers = await Writers.start(ensemble.member(1).connectString, '/written', { pauseMs: 10 });
  await using operator = await connectThrough(ensemble.member(1).connectString);
  let steps = 0;

  const step = async (joining: readonly EnsembleMember[], leaving: readonly EnsembleMember[]): Promise<void> => {
    for (const member of joining) await launch(member);
    await untilVoters(voters, joining);
    const next = [...voters.filter((voter) => !leaving.includes(voter)), ...joining];
    const leader = await ensemble.leader();
    const victim = steps++ % 3 === 2 ? (next.findLast((voter) => voter !== leader) ?? leader) : leader;
    const change = insist(operator, {
      joining: joining.map((member) => lineOf(member)),
      leaving: leaving.map(({ id }) => String(id)),
    });
    // Any moment must be safe. These pauses only spread the kills over the phases of a change.
    await Promise.race([change, sleep([1, 3, 8, 20, 1000][steps % 5])]);
    await victim.kill();
    // Apache ZooKeeper doesn't start with a list that lacks its id.
    if (ensemble.runnerOf(victim) === ours || (await isListed(victim))) await ensemble.restart(victim);
    else await launch(victim);
    await change;
    voters = next;
    await untilVoters(voters);
    await writers.go(15);
    for (const member of leaving) await member.kill();
  };

  for (const id of [2, 3, 4, 5]) await step([ensemble.member(id)], []);
  for (const id of [1, 2, 3, 4, 5]) await step([ensemble.member(id + 5)], [ensemble.member(id)]);
  while (voters.length > 1) await step([], [await ensemble.leader()]);
  await writers.go(15);
  await expectWritten(voters, await writers.stop());
}

async function isListed(member: EnsembleMember): Promise<boolean> {
  const list = /^dynamicConfigFile=(.*)$/m.exec(await readFile(zooCfgOf(member), 'utf8'))?.[1] ?? zooCfgOf(member);
  return (await readFile(list, 'utf8')).includes(`server.${member.id}=`);
}
