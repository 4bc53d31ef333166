/**
 * Twenty `zkcli lock` commands on three servers. All append to one file, so its order shows an overlap without any clock.
 * Each command runs until the test lets it go, and the test goes on only when it has seen what it waits for.
 */
// @module-tag long
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { TestingCluster } from 'zookeeper-server-ts/testing';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import { Zkcli } from './zkcli.fixture.ts';

/** Its manner depends on its turn, which it finds in the folder. It ends when its file `go` exists, or the folder is gone. */
const COMMAND = `
  cd "$1"; name=$2
  say() { echo "$name $ZK_LOCK_TOKEN $1" >> log; }
  work() { while [ -e manner ] && [ ! -e go-$name ]; do say beat; sleep 0.02; done; say end; }
  case $(cat manner) in
    stubborn) trap 'say term' TERM; say begin; work ;;
    background) (trap 'say term' TERM; say begin; work) & ;;
    plain) say begin; work ;;
  esac
`;

const SERVERS = [1, 2, 3];

type Manner = 'plain' | 'stubborn' | 'background';
type Fault = 'none' | 'SIGTERM' | 'rolling restart' | 'restart of all' | 'short cut' | 'cut';

const TURNS: readonly (readonly [Manner, Fault, code: number])[] = [
  ['plain', 'SIGTERM', 143],
  ['stubborn', 'SIGTERM', 0],
  ['background', 'SIGTERM', 0],
  ['plain', 'rolling restart', 0],
  ['background', 'restart of all', 0],
  ['plain', 'short cut', 0],
  ['background', 'cut', 125],
  ...Array.from({ length: 13 }, (_, at) => [at % 2 === 0 ? 'plain' : 'background', 'none', 0] as const),
];

it('twenty commands never overlap, through SIGTERM, restarts of the servers and a cut connection', async () => {
  await using cluster = await TestingCluster.start(SERVERS.length);
  await using client = await connect(cluster.connectString);
  const folder = mkdtempSync(join(tmpdir(), 'zkcli-lock-'));
  onTestFinished(() => rm(folder, { recursive: true, maxRetries: 5 }));
  const write = (file: string, text = '') => writeFileSync(join(folder, file), text);
  const log = () =>
    readFileSync(join(folder, 'log'), 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => line.split(' '));
  const namesThat = (did: string) => log().flatMap(([name, , what]) => (what === did ? [Number(name)] : []));
  const soon = { interval: 20 };
  write('log');
  write('manner', TURNS[0]?.[0]);

  const ports = SERVERS.map((server) => Number(cluster.connectStringOf(server).split(':').at(-1)));
  const contenders: { run: Zkcli; proxies: TcpProxy[] }[] = [];
  for (let name = 0; name < TURNS.length; name++) {
    const proxies = await Promise.all(ports.map((port) => TcpProxy.start(port)));
    for (const proxy of proxies) onTestFinished(() => proxy.close());
    // Only the one that will be cut off has the default session. The others must outlast a stall of the machine.
    const timeout = TURNS[name]?.[1] === 'cut' ? [] : ['-timeout', '60000'];
    const options = ['-server', proxies.map(({ connectString }) => connectString).join(), ...timeout];
    const run = new Zkcli([...options, 'lock', '/twenty', '--', 'sh', '-c', COMMAND, 'sh', folder, String(name)]);
    contenders.push({ run, proxies });
    await expect.poll(() => client.getChildren('/twenty'), soon).toHaveLength(name + 1);
  }

  const begun = (turn: number) => expect.poll(() => namesThat('begin').length, soon).toBeGreaterThan(turn);
  for (const [turn, [manner, fault]] of TURNS.entries()) {
    await begun(turn);
    const { run, proxies } = contenders[turn] ?? expect.unreachable();
    expect(namesThat('begin').at(-1)).toBe(turn);
    write('manner', TURNS[turn + 1]?.[0]);
    if (fault === 'SIGTERM') {
      run.child.kill('SIGTERM');
      if (manner === 'plain') continue;
      await expect.poll(() => namesThat('term'), soon).toContain(turn);
    } else if (fault === 'rolling restart') {
      for (const server of SERVERS) {
        await cluster.kill(server);
        await cluster.restart(server);
        await cluster.established();
      }
    } else if (fault === 'restart of all') {
      await Promise.all(SERVERS.map((server) => cluster.kill(server)));
      await Promise.all(SERVERS.map((server) => cluster.restart(server)));
      await cluster.established();
    } else if (fault === 'short cut') {
      for (const proxy of proxies) proxy.reset();
    } else if (fault === 'cut') {
      for (const proxy of proxies) proxy.silence();
      await begun(turn + 1);
    }
    if (fault !== 'none') {
      // A command that runs beside another gets the time to show it.
      const { length } = log();
      await expect.poll(() => log().length, soon).toBeGreaterThan(length + 10);
    }
    // A holder without a connection could not release, and the next would wait for its session to expire.
    if (fault !== 'cut') await expect.poll(() => proxies.some(({ connections }) => connections > 0), soon).toBe(true);
    write(`go-${turn}`);
  }
  const outcomes = await Promise.all(contenders.map(({ run }) => run.ended));

  const holders = log().filter(([name], at, lines) => name !== lines[at - 1]?.[0]);
  expect(holders.map(([name]) => Number(name))).toEqual(TURNS.map((_, turn) => turn));
  const tokens = holders.map(([, token = '']) => BigInt(token));
  expect(tokens.filter((token, at) => token <= (tokens[at - 1] ?? 0n))).toEqual([]);
  expect(outcomes.map(({ code }) => code)).toEqual(TURNS.map(([, , code]) => code));
  expect(namesThat('term')).toEqual([1, 2, 6]);
  expect(TURNS.map((_, turn) => turn).filter((turn) => !namesThat('end').includes(turn))).toEqual([0, 6]);
});
