/** Runs tests of what a released version did. Those that `corrections.json` names are expected to fail, and fail if they pass. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type RunnerTask, type RunnerTestFile, TestRunner } from 'vitest';
import { correctionsOf } from './corrections.ts';

/** Tests that are not run, and why. Whole files are in `vitest.config.ts`. */
const leftOut = new Map([
  [
    'test/integration/testing-server.test.ts > a testing server > is ready in well under 100 ms, and as quickly again',
    'it measures the machine',
  ],
  [
    'test/integration/recipes-locks.test.ts > InterProcessMutex > a thousand wait: a release wakes exactly one, and costs the same however many they are',
    'it measures the machine',
  ],
  // A correction, but `corrections.json` would abandon the test half-way, and its processes would disturb the next one.
  [
    'test/integration/example-services.test.ts > the scheduler runs each job once, whatever becomes of its masters',
    'it forbids the line with which a latch now names whom it waits for',
  ],
  // A correction too. Abandoned, the test would leave a process that never ends.
  [
    'test/integration/close-on-signals.test.ts > closeOnSignals > lets a second signal end what hangs',
    'its second signal comes within half a second, and so counts as a copy of the first',
  ],
  // Corrections too: a client no longer pauses after the loss of a connection. These tests relied on that pause, and are
  // races now. `corrections.json` takes only tests that always fail.
  [
    'test/integration/recipes-queues.test.ts > delivery at-least-once > passes over what somebody else has in hand, and gets it when the session of that one expires',
    'the expired consumer is back at once, and may win the item again',
  ],
  [
    'test/integration/testing-faults.test.ts > the answer to the next request > is lost of a queue that puts once, in a transaction',
    'the producer may be back, and find its item, before the test has reset the tree',
  ],
  [
    'test/integration/client-network-outages.test.ts > a client of our server > a network that > breaks connections again and again: each time SUSPENDED, RECONNECTED, in the same session',
    'it polls for SUSPENDED, which may be over between two polls',
  ],
]);

/** What this file needs of a test, or of the file or block around it. */
interface Task {
  readonly type: string;
  readonly name: string;
  readonly tasks?: readonly Task[];
  mode: string;
  fails?: boolean;
}

/** Each test of a file or block, by the name that reports print: the file, the blocks around the test, its title. */
const testsOf = (task: Task, name = task.name): [string, Task][] =>
  task.type === 'test' ? [[name, task]] : (task.tasks ?? []).flatMap((each) => testsOf(each, `${name} > ${each.name}`));

export default class ReleasedTestRunner extends TestRunner {
  onCollected(files: RunnerTestFile[]): void {
    for (const file of files) {
      const tests = new Map(testsOf(file as Task));
      for (const [name, test] of tests)
        if (leftOut.has(name))
          Object.assign(test, { mode: 'skip', result: { state: 'skip', note: leftOut.get(name) } });
      for (const { test } of correctionsOf(String(this.injectValue('commit')))) {
        if (test === undefined || !test.startsWith(`${file.name} > `)) continue;
        const found = tests.get(test);
        if (found === undefined) throw new Error(`corrections.json names a test that does not exist: ${test}`);
        found.fails = true;
      }
    }
  }

  /** Some corrected tests wait for what no longer happens, such as the end of a server that was refused. */
  async runTask(test: RunnerTask): Promise<void> {
    const run = TestRunner.getTestFn(test);
    const tooLong = () => Promise.reject(new Error('this test does not end'));
    await (test.type === 'test' && test.fails ? Promise.race([run(), sleep(10_000).then(tooLong)]) : run());
  }

  override onAfterRunTask(test: RunnerTask): void {
    super.onAfterRunTask(test);
    const error = test.result?.errors?.[0];
    if (test.type === 'test' && test.fails && error !== undefined) {
      error.message = 'This test passes, but corrections.json says that its result was wrong: remove the entry.';
      delete error.stack;
    }
  }
}
