import { AsyncResource } from 'node:async_hooks';
import * as nodeTest from 'node:test';
import { codeOf, setHoldsProcess } from 'zookeeper-protocol-ts/internal';

/**
 * Stops servers and clients from keeping the process alive after the last test. Otherwise a failed test that skips
 * `close()` would hang the runner. During the tests they must keep it alive, because a test may only await an event.
 * Does nothing without a test runner.
 */
export function endWithTestRun(): void {
  const { after, afterAll, __vitest_worker__ } = globalThis as RunnerGlobals;
  if (afterAll !== undefined) {
    const check = endWithRunner();
    const release = (): void => {
      setHoldsProcess(false);
      clearInterval(check);
    };
    // Jest accepts no new hooks once tests run. None is needed then: each test's timeout keeps the process alive.
    if (runsTests()) release();
    else afterAll(release);
  } else if (after !== undefined) {
    after(() => setHoldsProcess(false));
  } else if (__vitest_worker__ !== undefined) {
    endWithRunner();
  } else if (process.listeners('beforeExit').some(isNodeTest)) {
    endWithNodeTest();
  } else {
    const onListener = (event: string | symbol, listener: unknown): void => {
      if (event !== 'beforeExit' || !isNodeTest(listener)) return;
      process.off('newListener', onListener);
      queueMicrotask(endWithNodeTest);
    };
    process.on('newListener', onListener);
  }
}

interface RunnerGlobals {
  /** Mocha's hook. */
  readonly after?: (run: () => void) => void;
  readonly afterAll?: (run: () => void) => void;
  readonly expect?: { getState?(): { readonly currentTestName?: string } };
  readonly __vitest_worker__?: object;
}

/** Releases the process when its runner dies. Otherwise a hanging test would leave an orphan process. */
function endWithRunner(): NodeJS.Timeout | undefined {
  // Without either, this process is the runner itself.
  if (!process.connected && process.env.NODE_TEST_CONTEXT === undefined) return;
  const runner = process.ppid;
  const check = interval(() => {
    if (!isRunning(runner)) setHoldsProcess(false);
  }, RUNNER_CHECK_MS);
  return check.unref();
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return codeOf(error) !== 'ESRCH';
  }
}

/** Whether jest, or a runner like it, is past reading the test file. */
function runsTests(): boolean {
  const key = Object.getOwnPropertySymbols(globalThis).find(({ description }) => description === 'JEST_STATE_SYMBOL');
  const state: { readonly hasStarted?: boolean } | undefined = key && Reflect.get(globalThis, key);
  return state?.hasStarted ?? (globalThis as RunnerGlobals).expect?.getState?.().currentTestName !== undefined;
}

/**
 * Detects `node:test` by its listener. It has no API for this, and registering a hook would start it. Its environment
 * variable is unreliable, because child processes of a test inherit it.
 */
const isNodeTest = (listener: unknown): boolean => typeof listener === 'function' && listener.name === 'exitHandler';

/** Registers the hooks outside any test's async context, so they cover the whole run even if a test calls this. */
function endWithNodeTest(): void {
  endWithRunner();
  new AsyncResource('TestingServer', { triggerAsyncId: 0 }).runInAsyncScope(() => {
    let running = 0;
    let isOver = false;
    let release: NodeJS.Timeout | undefined;
    const releaseIfOver = (): void => {
      if (isOver && running === 0) release = timeout(() => setHoldsProcess(false), MORE_TESTS_MS).unref();
    };
    nodeTest.beforeEach(() => {
      running++;
      clearTimeout(release);
      setHoldsProcess(true);
    });
    nodeTest.afterEach(() => {
      // The first test may have started before the hooks were registered.
      running = Math.max(0, running - 1);
      releaseIfOver();
    });
    nodeTest.after(() => {
      isOver = true;
      releaseIfOver();
    });
  });
}

/** Grace period after the last known test. A file that awaits each test may still declare more. */
const MORE_TESTS_MS = 1000;

const RUNNER_CHECK_MS = 1000;

/** The real timers, in case a test leaves fake ones installed. */
const timeout = setTimeout;
const interval = setInterval;
