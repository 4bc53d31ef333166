/** Dynamic reconfiguration with real processes and files. The commands come from the steps of docs/operate/members.md. */
// @module-tag long
import { execFile } from 'node:child_process';
import { appendFile, chmod, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { parseZooCfg, ZooKeeperServer } from 'zookeeper-server-ts';
import {
  expectWritten,
  growReplaceShrink,
  lineOf,
  PATIENT,
  RECONFIGURABLE,
  untilVoters,
  writeList,
  zooCfgOf,
} from '../../support/ensemble/changing-ensemble.fixture.ts';
import { connectThrough, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import {
  type EnsembleMember,
  EnsembleOfProcesses,
  ours,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';

const ZKCLI = fileURLToPath(new URL('../../../dist/zkcli.js', import.meta.url));
const ZKSERVER = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
const PAGE = await readFile(new URL('../../../docs/operate/members.md', import.meta.url), 'utf8');

/** The pieces of code in a procedure that match. */
function codeIn(heading: string, pattern: RegExp): string[] {
  const section = PAGE.split(`\n## ${heading}\n`)[1]?.split('\n#')[0] ?? '';
  const pieces = [...section.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code).filter((code) => pattern.test(code));
  expect(pieces, heading).not.toEqual([]);
  return pieces;
}

const output = (command: readonly string[], input = ''): Promise<string> =>
  new Promise((resolve) => {
    const shell = execFile(process.execPath, command, (_, out, error) => resolve(out + error));
    shell.stdin?.end(input);
  });

it('an ensemble grows from one to five, replaces every member and shrinks to one, with a kill -9 at each step', () =>
  growReplaceShrink(Array.from({ length: 10 }, () => ours)));

it('the procedures for changing the members work as written', async () => {
  await using ensemble = await EnsembleOfProcesses.prepare({
    runners: Array.from({ length: 6 }, () => ours),
    settings: settingsWith(PATIENT),
  });
  const some = (...ids: number[]) => ids.map((id) => ensemble.member(id));
  const first = ensemble.member(1);
  const onThisMachine = (text: string): string =>
    text.replace(/zk(\d):(\d+):\d+([:a-z]*);2181/g, (_, id, port, role) => {
      // Server 6 never runs: it supplies other ports.
      const { host, quorumPort, electionPort } = ensemble.member(port === '2888' ? Number(id) : 6);
      return `${host}:${quorumPort}:${electionPort}${role};${ensemble.member(Number(id)).connectString}`;
    });
  const run = async (heading: string): Promise<void> => {
    for (const command of codeIn(heading, /^reconfig -/)) {
      const typed = onThisMachine(command).replace('members.cfg', join(first.folder, 'members.cfg'));
      const lines = [...codeIn('Turn reconfiguration on', /^addauth /), typed];
      await expect
        .poll(() => output([ZKCLI, '-server', first.connectString], `${lines.join('\n')}\n`))
        .toContain('Committed new configuration');
    }
  };
  const turnOn = async (member: EnsembleMember): Promise<void> => {
    await appendFile(zooCfgOf(member), `# ours\n${codeIn('Turn reconfiguration on', /^[\w.]+=/).join('\n')}\n`);
    await ensemble.restart(member);
    await ensemble.untilServing([member]);
  };

  for (const member of some(1, 2, 3)) await writeList(member, some(1, 2, 3));
  await chmod(zooCfgOf(first), 0o600);
  for (const member of some(1, 2, 3)) await ensemble.restart(member);
  await untilVoters(some(1, 2, 3));
  await using writers = await Writers.start(first.connectString, '/written', { pauseMs: 10 });
  const leader = await ensemble.leader();
  for (const member of [...some(1, 2, 3).filter((each) => each !== leader), leader]) await turnOn(member);
  await expect
    .poll(() => readFile(zooCfgOf(first), 'utf8'))
    .toMatch(/^dynamicConfigFile=.*zoo\.cfg\.dynamic\.\w+00000000\n# ours$/m);
  for (const suffix of ['', '.bak']) expect((await stat(zooCfgOf(first) + suffix)).mode & 0o777).toBe(0o600);

  await writeList(ensemble.member(4), some(1, 2, 3));
  await turnOn(ensemble.member(4));
  await expect.poll(() => output([ZKSERVER, 'status', zooCfgOf(ensemble.member(4))])).toContain('Mode: follower');
  await run('Add a server');
  await untilVoters(some(1, 2, 3, 4));

  await run('Remove a server');
  await untilVoters(some(1, 2, 4));
  await writers.go(10);
  await ensemble.member(3).stop();

  await writeList(ensemble.member(5), some(1, 2, 4));
  await turnOn(ensemble.member(5));
  await run('Replace a server');
  await untilVoters(some(1, 4, 5));
  await writers.go(10);
  await ensemble.member(2).stop();

  await run('Change a role or a port');
  await expect.poll(() => ensemble.member(5).mode()).toBe('observer');
  await expect.poll(() => ensemble.member(4).ask('conf')).toContain(`quorumPort=${ensemble.member(6).quorumPort}`);

  const lines = [
    ...some(1, 4, 5).map((member) => lineOf(member)),
    ...codeIn('Set weights and groups', /^(group|weight)\./),
  ];
  await writeFile(join(first.folder, 'members.cfg'), lines.join('\n'));
  await run('Set weights and groups');
  await untilVoters(some(1, 4, 5));
  await writers.go(10);
  const written = await writers.stop();
  await expectWritten(some(1, 4, 5), written);

  // Recover from the loss of a quorum.
  await ensemble.stopAll();
  const survivor = ensemble.member(4);
  expect(await output([ZKSERVER, 'recover', '--members', lineOf(survivor), zooCfgOf(survivor)])).toContain('recovered');
  await ensemble.restart(survivor);
  await untilVoters([survivor]);
  await expectWritten([survivor], written);
});

it('a server in a program keeps its members in the data folder, without a zoo.cfg or with one that it cannot write', async () => {
  await using ensemble = await EnsembleOfProcesses.prepare({ runners: [ours, ours], settings: RECONFIGURABLE });
  const member = ensemble.member(1);
  await writeList(member, [member]);
  const { config } = parseZooCfg(await readFile(zooCfgOf(member), 'utf8'), { file: 'zoo.cfg', readMyid: () => '1' });
  const configFile = join(member.folder, 'missing', 'zoo.cfg');
  const observer = lineOf(ensemble.member(2), 'observer');
  for (const isFirst of [true, false]) {
    await using server = await ZooKeeperServer.start(isFirst ? { ...config, configFile } : config);
    await using client = await connectThrough(server.connectString);
    if (isFirst) await client.reconfig({ joining: [observer] });
    const {
      data,
      stat: { mzxid },
    } = await client.getConfig({});
    expect(data.toString()).toContain(observer);
    await client.setData('/', 'one more write');
    expect(
      await readFile(join(config.dataDir, 'version-2', `ensemble.dynamic.${mzxid.toString(16)}`), 'utf8'),
    ).toContain(observer);
  }
});
