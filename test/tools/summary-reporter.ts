/** Prints what failed in full, and of the rest only the progress, the reasons for skips, the slowest files, and a line for each project. */
import { DefaultReporter, type TestCase, type TestModule, type TestSpecification } from 'vitest/node';
import { LostWorkersReporter } from './lost-workers-reporter.ts';

const PROGRESS_EVERY_MS = 30_000;
const SLOWEST_FILES = 10;

export default class SummaryReporter extends DefaultReporter {
  readonly #lostWorkers = new LostWorkersReporter();
  readonly #reasons = new Set<string>();
  #filesLeft = 0;
  #progress: NodeJS.Timeout | undefined;

  constructor() {
    super({ summary: false });
  }

  override onInit(...args: Parameters<DefaultReporter['onInit']>): void {
    super.onInit(...args);
    this.#lostWorkers.onInit(...args);
  }

  override onTestRunStart(files: readonly TestSpecification[]): void {
    super.onTestRunStart(files);
    this.#filesLeft = files.length;
    this.#progress = setInterval(
      () => this.log(`${this.#filesLeft} of ${files.length} files to go`),
      PROGRESS_EVERY_MS,
    );
    this.#progress.unref();
  }

  override onTestModuleEnd(file: TestModule): void {
    this.#filesLeft--;
    if (file.state() === 'failed') super.onTestModuleEnd(file);
  }

  override onUserConsoleLog(...args: Parameters<DefaultReporter['onUserConsoleLog']>): void {
    for (const [line] of args[0].content.matchAll(/^(interop\b.*)?\bskipped\b.*/gm)) this.#reasons.add(line);
    super.onUserConsoleLog(...args);
  }

  override onTestRunEnd(...args: Parameters<DefaultReporter['onTestRunEnd']>): void {
    clearInterval(this.#progress);
    super.onTestRunEnd(...args);
    this.#lostWorkers.onTestRunEnd(args[0]);
  }

  override reportTestSummary(): void {
    const tests = this.ctx.state
      .getTestModules()
      .flatMap((file) => [...file.children.allTests()])
      .filter(isOfThisRun);
    for (const test of tests) {
      const result = test.result();
      if (result.state === 'skipped' && result.note) this.#reasons.add(`skipped, ${test.fullName}: ${result.note}`);
    }
    for (const reason of this.#reasons) this.log(reason);
    for (const line of slowestOf(this.ctx.state.getTestModules())) this.log(line);
    for (const name of [...new Set(tests.map(({ project }) => project.name))].sort()) {
      this.log(`  ${name}: ${count(tests.filter(({ project }) => project.name === name))}`);
    }
    this.log(count(tests));
  }
}

/** Vitest marks the tests that its filter of tags leaves out as skipped. They belong to another part. */
function isOfThisRun({ tags }: TestCase): boolean {
  const { only = [], without = [] }: Record<string, string[]> = JSON.parse(process.env.TEST_TAGS ?? '{}');
  return (only.length === 0 || only.some((tag) => tags.includes(tag))) && !without.some((tag) => tags.includes(tag));
}

/** Where to look for a test to tag, when the gate grows. */
function slowestOf(files: readonly TestModule[]): string[] {
  if (files.length <= SLOWEST_FILES) return [];
  const timed = files.map((file) => ({ name: file.relativeModuleId, ms: file.diagnostic().duration }));
  const slowest = timed.sort((a, b) => b.ms - a.ms).slice(0, SLOWEST_FILES);
  return ['The slowest files:', ...slowest.map(({ name, ms }) => `${(ms / 1_000).toFixed(1).padStart(7)} s  ${name}`)];
}

function count(tests: readonly TestCase[]): string {
  const [passed, failed, skipped] = ['passed', 'failed', 'skipped'].map(
    (state) => tests.filter((test) => test.result().state === state).length,
  );
  return `${passed} passed, ${failed} failed${skipped ? `, ${skipped} skipped` : ''}`;
}
