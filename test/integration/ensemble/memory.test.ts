// @module-tag long
/** Real servers follow the memory that they are told of. */
import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';

const withVariable = (variable: string) => (zooCfg: string) => ['env', variable, ...ours(zooCfg)];
const peakMib = ({ pid }) => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;

it('three servers stay below 192 MiB through 1,000 writes of 500 kB, a frozen follower and a restart', async ({
  skip,
}) => {
  skip(!existsSync('/proc/self/status'), 'the peak of resident memory comes from /proc');
  const runner = withVariable('ZOO_MEMORY_LIMIT=192Mi');
  const settings = settingsWith('tickTime=2000', 'initLimit=30', 'maxSessionTimeout=60000');
  await using ensemble = await EnsembleOfProcesses.start({ runners: [runner, runner, runner], settings });
  const expectBelowLimit = () => expect(Math.max(...ensemble.members.map(peakMib))).toBeLessThan(192);
  const leader = await ensemble.leader();
  const [follower, frozen] = ensemble.others(leader);
  const data = Buffer.alloc(500_000, 'x');
  let count = 0;
  async function writeUpTo(last, ...members) {
    const write = async ({ connectString }) => {
      await using client = new ZooKeeper({ connectString, sessionTimeoutMs: 60_000 });
      const inTurn = async () => {
        while (count < last) {
          const path = `/value-${count++ % 14}`;
          await (count <= 14 ? client.create(path, { data }) : client.setData(path, data));
        }
      };
      await Promise.all(Array.from({ length: 10 }, inTurn));
    };
    await Promise.all(members.map(write));
  }
  await writeUpTo(14, leader);
  await writeUpTo(614, ...ensemble.members);
  frozen.pause();
  await writeUpTo(1014, leader, follower);
  frozen.resume();
  await expect
    .poll(() => frozen.ask('srvr'), { timeout: 60_000 })
    .toContain(/Zxid: \w+/.exec(await leader.ask('srvr'))?.[0]);
  expectBelowLimit();

  await Promise.all(ensemble.members.map((member) => member.kill()));
  await ensemble.startAll();
  await writeUpTo(1034, ...ensemble.members);
  expectBelowLimit();
  expect(await leader.output()).toContain('memory is sized for 192 MiB, by ZOO_MEMORY_LIMIT');
}, 240_000);

describe("a server whose Java flags ask for more heap than Node's default", () => {
  const start = () => EnsembleOfProcesses.start({ runners: [withVariable('ZK_SERVER_HEAP=9000')] });

  it('has that heap, and stops in order', async () => {
    await using ensemble = await start();
    const [server] = ensemble.members;
    expect(Number(/os\.memory\.max=(\d+)/.exec(await server.ask('envi'))?.[1])).toBeGreaterThanOrEqual(9000);
    await server.stop();
    expect(await server.exited).toBe(0);
    expect(await server.output()).toMatch(/stopped\n$/);
  });

  it('ends when the process that was started is killed', async () => {
    await using ensemble = await start();
    const [server] = ensemble.members;
    await server.kill();
    await expect.poll(() => server.ask('ruok')).toContain('ECONNREFUSED');
  });
});
