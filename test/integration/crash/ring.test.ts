// @module-tag long
/** Who watches whom, and what that costs. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { lacksLinux } from '../../support/crash/needs.fixture.ts';
import { startMachine } from './machine.fixture.ts';

const SAYS_SESSION = "console.log(BigInt.asUintN(64, client.sessionId).toString(16).padStart(16, '0'));";

/** Starts holders one after the other, so that each changes the ring. @returns them in its order */
async function startRing({ hold, signs }, size: number, options = {}) {
  const all = [];
  for (let name = 0; name < size; name++)
    all.push(Object.assign(await hold(String(name), { after: SAYS_SESSION, options }), { name: String(name) }));
  const names = signs().sort();
  const placeOf = ({ stdout }) => names.findIndex((sign) => sign.includes(`-${stdout.slice(0, 16)}-`));
  return all.sort((one, other) => placeOf(one) - placeOf(other));
}

describe.skipIf(lacksLinux())('the ring', () => {
  it('sees a death while three of the four predecessors are frozen', async () => {
    const machine = await startMachine();
    const [, second, third, fourth, victim] = await startRing(machine, 8);
    for (const frozen of [second, third, fourth]) void frozen.stop('SIGSTOP');
    await victim.kill();
    await expect.poll(machine.holders).not.toContain(victim.name);
  });

  it('needs a newcomer if all four are frozen', async () => {
    const machine = await startMachine();
    const ring = await startRing(machine, 8);
    await sleep(2_000);
    for (const frozen of ring.slice(0, 4)) void frozen.stop('SIGSTOP');
    await ring[4].kill();
    await sleep(500);
    expect(await machine.holders()).toHaveLength(8);
    expect((await machine.visit()).holders).toHaveLength(7);
  });

  it('has its last survivor close all others, also those that it did not follow', async () => {
    const machine = await startMachine();
    const [survivor, ...others] = await startRing(machine, 12);
    await Promise.all(others.map((other) => other.kill()));
    await expect.poll(machine.holders).toEqual([survivor.name]);
    await expect.poll(() => machine.signs().length).toBe(1);
  });

  it('of 64 processes costs each ten descriptors, and wakes none', { tags: ['measures'] }, async () => {
    const machine = await startMachine({ maxClientCnxns: 0 });
    // Under `lease`, each pings once a second.
    const options = { connectionStateErrorPolicy: 'standard' };
    const without = await startRing({ ...machine, signs: () => [] }, 5, { ...options, crashFolder: undefined });
    const ring = await startRing({ ...machine, hold: (name, holder) => machine.hold(`r${name}`, holder) }, 64, options);

    const descriptorsOf = ({ pid }) => readdirSync(`/proc/${pid}/fd`).length;
    const plain = descriptorsOf(without[0]);
    await expect.poll(() => new Set(ring.map((each) => descriptorsOf(each) - plain))).toEqual(new Set([10]));

    const sleepsOf = ({ pid }) =>
      Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
    // V8 collects a few more times in the first half minute after a start.
    await sleep(45_000);
    const before = new Map([...without, ...ring].map((each) => [each, sleepsOf(each)]));
    await sleep(10_000);
    const medianOf = (group) =>
      group.map((each) => sleepsOf(each) - before.get(each)).sort((one, other) => one - other)[group.length >> 1];
    console.log(`wake-ups in 10 s: ${medianOf(ring)} with the option, ${medianOf(without)} without`);
    expect(medianOf(ring)).toBeLessThanOrEqual(medianOf(without) + 2);
  });
});
