import type { Change, Hello, Query, Report, Value } from '../src/api.ts';
import { messageOf } from '../src/wording.ts';
import { CallError, call } from './call.ts';

/** For each topic, so that a busy queue does not push a change of leader out. */
const CHANGES_MAX = 2000;
const CHART_MS = 600_000;
const SAMPLE_MS = 1000;
const RETRY_MS = 1000;
/** The back end answers a poll within about a second. */
const POLL_MS_MAX = 15_000;

export interface Sample {
  readonly at: number;
  readonly requests: number | undefined;
  readonly writes: number | undefined;
  readonly changes: number | undefined;
}

/** All that the page knows about one ensemble. */
export class Ensemble {
  readonly index: number;
  readonly name: string;
  report: Report | undefined;
  value: Value | undefined;
  /** The list of the selected recipe. */
  contents: unknown;
  readonly changes: Record<Change['topic'], (Change & { id: number })[]> = { recipe: [], znode: [], ensemble: [] };
  samples: Sample[] = [];
  /** The open folders stay while another ensemble is shown. */
  open: readonly string[] = [];
  #nextId = 0;

  constructor(name: string, index: number) {
    this.name = name;
    this.index = index;
  }

  take(report: Report): void {
    const { now, selected, ensemble, outage } = report;
    this.report = report;
    this.value = selected?.valueTag === undefined ? undefined : (selected.value ?? this.value);
    this.contents = selected?.contents?.tag ? (selected.contents.value ?? this.contents) : undefined;
    for (const change of report.changes) {
      const changes = this.changes[change.topic];
      if (changes.push({ ...change, id: this.#nextId++ }) > CHANGES_MAX) changes.shift();
    }
    if (Math.floor(now / SAMPLE_MS) === Math.floor((this.samples.at(-1)?.at ?? 0) / SAMPLE_MS)) return;
    this.samples = this.samples.filter(({ at }) => now - at < CHART_MS);
    this.samples.push({
      at: now,
      requests: ensemble.requestsPerSecond,
      writes: ensemble.writesPerSecond,
      changes: outage ? undefined : report.changesPerSecond,
    });
  }
}

/** Polls the back end, one request at a time, and retries after every failure. */
export class Feed {
  readonly ensembles: readonly Ensemble[];
  failure: string | undefined;
  readonly #hello: Hello;
  #queries: readonly Query[] = [];
  #hasNewQueries = true;
  #waiting: AbortController | undefined;
  #isStopped = false;

  constructor(hello: Hello) {
    this.#hello = hello;
    this.ensembles = hello.ensembles.map((name, index) => new Ensemble(name, index));
  }

  ask(queries: readonly Query[]): void {
    if (JSON.stringify(queries) === JSON.stringify(this.#queries)) return;
    this.#queries = queries;
    this.#hasNewQueries = true;
    this.#waiting?.abort();
  }

  stop(): void {
    this.#isStopped = true;
    this.#waiting?.abort();
  }

  async run({ onUpdate, onLoginChange }: { onUpdate(): void; onLoginChange(): void }): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#poll();
        this.failure = undefined;
        onUpdate();
      } catch (error) {
        if (this.#isStopped || this.#waiting?.signal.aborted) continue;
        if (error instanceof CallError && [401, 403].includes(error.status)) return onLoginChange();
        this.failure = messageOf(error);
        onUpdate();
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      }
    }
  }

  async #poll(): Promise<void> {
    const waits = !this.#hasNewQueries;
    const controller = new AbortController();
    this.#hasNewQueries = false;
    this.#waiting = waits ? controller : undefined;
    const queries = this.ensembles.map(({ index, report }) => ({
      ...this.#queries[index],
      cursor: report?.cursor,
      valueTag: report?.selected?.valueTag,
      contentsTag: report?.selected?.contents?.tag,
    }));
    const { user, ensembles } = this.#hello;
    const signal = AbortSignal.any([controller.signal, AbortSignal.timeout(POLL_MS_MAX)]);
    const reports = await call<Report[] | null>('poll', { user, ensembles, queries, waits }, { signal });
    for (const [index, report] of (reports ?? []).entries()) this.ensembles[index]?.take(report);
  }
}
