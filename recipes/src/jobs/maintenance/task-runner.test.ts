import { expect, it, vi } from 'vitest';
import { ConnectionLossError } from 'zookeeper-client-ts';
import { FakeServers } from '../../fake-client.fixture.ts';
import { SLEEP } from '../../waiting/recipe-loop.ts';
import { TaskRunner } from './task-runner.ts';

const newTask = () => ({ step: vi.fn(async () => SLEEP), close: vi.fn() });

function newRunner() {
  const client = new FakeServers().newClient().start();
  const closing = new AbortController();
  const runner = new TaskRunner<'a' | 'b'>(client.framework, '/jobs', closing.signal);
  const [a, b, onRefusal] = [newTask(), newTask(), vi.fn()];
  const stepsAfter = async (ms: number) => {
    await client.clock.advance(ms);
    return [a, b].map(({ step }) => step.mock.calls.length);
  };
  return { client, closing, runner, a, b, onRefusal, stepsAfter };
}

it('a waker from before the start wakes only its task, and wakeAll wakes each', async () => {
  const { runner, a, b, onRefusal, stepsAfter } = newRunner();
  const wakeA = runner.wakerOf('a');
  runner.start({ a, b }, onRefusal);
  expect(await stepsAfter(60_000)).toEqual([1, 1]);
  wakeA();
  expect(await stepsAfter(0)).toEqual([2, 1]);
  runner.wakeAll();
  expect(await stepsAfter(0)).toEqual([3, 2]);
});

it('a refused task is reported and pauses for long, but one in an outage is only repeated', async () => {
  const { runner, a, b, onRefusal, stepsAfter } = newRunner();
  const refusal = new Error('refused');
  a.step.mockRejectedValueOnce(refusal);
  b.step.mockRejectedValueOnce(new ConnectionLossError('lost'));
  runner.start({ a, b }, onRefusal);
  expect([await stepsAfter(4_999), await stepsAfter(1)]).toEqual([
    [1, 2],
    [2, 2],
  ]);
  expect(onRefusal).toHaveBeenCalledExactlyOnceWith(refusal);
});

it.each(['signal', 'client'])('the end of the %s closes each task after its last step', async (cause) => {
  const { client, closing, runner, a, b, onRefusal } = newRunner();
  a.step.mockReturnValueOnce(new Promise((resolve) => client.clock.after(10, () => resolve(SLEEP))));
  runner.start({ a, b }, onRefusal);
  const onClosed = vi.fn();
  void runner.whenClosed().then(onClosed);
  if (cause === 'signal') closing.abort();
  else client.close();
  const calls = () => [a.close, b.close, onClosed].map(({ mock }) => mock.calls.length);
  await client.clock.advance(9);
  expect(calls()).toEqual([0, 1, 0]);
  await client.clock.advance(1);
  expect(calls()).toEqual([1, 1, 1]);
});
