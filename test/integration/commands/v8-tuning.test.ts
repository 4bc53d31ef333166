import { getHeapSpaceStatistics, type HeapSpaceInfo, setFlagsFromString } from 'node:v8';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { tuneV8 } from '../../../server/src/node/zkserver/v8-tuning.ts';

// The flags of this worker would count as an operator's.
process.execArgv.splice(0);

const observers = vi.hoisted((): (() => void)[] => []);
vi.mock('node:v8', () => ({ getHeapSpaceStatistics: vi.fn(), setFlagsFromString: vi.fn() }));
vi.mock('node:perf_hooks', () => ({
  PerformanceObserver: class {
    readonly observe: () => void;
    constructor(onCollection: () => void) {
      this.observe = () => observers.push(onCollection);
    }
  },
}));

afterEach(() => {
  observers.length = 0;
  vi.unstubAllEnvs();
  vi.clearAllMocks();
});

function flagsAfterCollectionAt(megabytes: number, name = 'new_space'): string[] {
  const space = { space_name: name, space_size: megabytes * 2 ** 20 } as HeapSpaceInfo;
  vi.mocked(getHeapSpaceStatistics).mockReturnValue([space]);
  vi.mocked(setFlagsFromString).mockClear();
  for (const observer of observers) observer();
  return vi.mocked(setFlagsFromString).mock.calls.flat();
}

test('the young generation stops growing at 16 MB, and grows again after it has shrunk', () => {
  tuneV8();
  expect([11, 12, 16, 1].map((megabytes) => flagsAfterCollectionAt(megabytes))).toEqual([
    ['--semi-space-growth-factor=2', '--heap-growing-percent=400'],
    ['--semi-space-growth-factor=1'],
    [],
    ['--semi-space-growth-factor=2'],
  ]);
});

test('the young generation stops growing sooner under a small memory limit', () => {
  tuneV8(process.versions, 192 * 2 ** 20);
  expect(flagsAfterCollectionAt(8)).toContain('--semi-space-growth-factor=1');
});

test('only an old generation below 32 MB may grow fivefold between collections', () => {
  tuneV8();
  expect(flagsAfterCollectionAt(31, 'old_space')).toContain('--heap-growing-percent=400');
  expect(flagsAfterCollectionAt(32, 'old_space')).toEqual(['--heap-growing-percent=0']);
});

test("an operator's own inlining flag leaves all inlining limits alone", () => {
  process.execArgv.push('--no-turbo-inlining');
  onTestFinished(() => void process.execArgv.pop());
  tuneV8({ node: '26.0.0' });
  expect(setFlagsFromString).not.toHaveBeenCalled();
});

test("an operator's own limit takes precedence", () => {
  vi.stubEnv('NODE_OPTIONS', '--max-semi-space-size=64');
  tuneV8();
  expect(flagsAfterCollectionAt(16)).toEqual(['--heap-growing-percent=400']);
});

const INLINING = ['--max-inlined-bytecode-size-cumulative=1500'];

test.each([
  [{ node: '26.0.0' }, INLINING, 1],
  [{ node: '26.0.0', bun: '1' }, [], 0],
  [{ node: '26.0.0', deno: '2' }, [], 0],
])('%o gets only the adjustments that it has a use for', (versions, flags, observed) => {
  tuneV8(versions);
  expect(vi.mocked(setFlagsFromString).mock.calls.flat()).toEqual(flags);
  expect(observers).toHaveLength(observed);
});
