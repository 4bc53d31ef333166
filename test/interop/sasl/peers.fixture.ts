/** Servers and clients that share one JAAS file. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, vi } from 'vitest';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { type EnsembleOfProcesses, ours, type Runner } from '../../support/ensemble/ensemble-processes.fixture.ts';

export const run = promisify(execFile);
export const PROVIDER = 'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider';
export const QUORUM_STEPS = ['enableSasl', 'learnerRequireSasl', 'serverRequireSasl'].map(
  (key) => `quorum.auth.${key}=true`,
);

/** Ours, Java's, ours: Java's has a peer with a smaller id and one with a larger id. */
export function mixedRunners(flags: readonly string[]): Runner[] {
  const own: Runner = (zooCfg) => ['env', `SERVER_JVMFLAGS=${flags.join(' ')}`, ...ours(zooCfg)];
  return [own, (zooCfg) => [...java(zooCfg), ...flags], own];
}

/** Starts a prepared ensemble so that Java's server leads ours, and then follows one of ours. */
export async function leadInTurn(ensemble: EnsembleOfProcesses): Promise<void> {
  const [first, apache, last] = [ensemble.member(1), ensemble.member(2), ensemble.member(3)];
  await Promise.all([ensemble.restart(first), ensemble.restart(apache)]);
  await ensemble.untilServing([first, apache]);
  expect(await ensemble.leader()).toBe(apache);
  await ensemble.restart(last);
  await ensemble.untilServing([last]);
  await apache.kill();
  await vi.waitUntil(async () => [await first.mode(), await last.mode()].includes('leader'), 60_000);
  await ensemble.untilServing([first, last]);
  await ensemble.startAll();
}

/** Runs one command of zkCli.sh. @returns its output */
export async function zkCli(server: string, flags: readonly string[], command: string): Promise<string> {
  const env = { ...process.env, CLIENT_JVMFLAGS: ['-XX:TieredStopAtLevel=1', ...flags].join(' ') };
  const { stdout, stderr } = await run(
    '/usr/share/zookeeper/bin/zkCli.sh',
    ['-server', server, ...command.split(' ')],
    { env },
  ).catch((failed) => failed);
  return stdout + stderr;
}
