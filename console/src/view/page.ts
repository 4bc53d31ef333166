import { setTimeout as sleep } from 'node:timers/promises';
import type { Query, Report } from '../api.ts';
import type { Link } from '../ensemble/link.ts';
import { EnsembleView } from './ensemble-view.ts';

const TICK_MS = 1000;
/** A page that has not polled for this many ticks counts as closed. */
const IDLE_TICKS_MAX = 7;
/** The pause between two reports: a multiple of what the last one cost, within these bounds. */
const PAUSE = { msMin: 40, msMax: 250, timesCost: 4 };

/**
 * The back end of one browser tab. The tab polls, and a poll waits for a change or the next tick. Unlike an event
 * stream, this passes buffering proxies, sends a slow browser nothing, and does not use up its six connections.
 */
export class Page {
  readonly views: readonly EnsembleView[];
  readonly #ticker: NodeJS.Timeout;
  #idleTicks = 0;
  #polls = 0;
  #hasChanged = true;
  #isClosed = false;
  #nextReportAt = 0;
  #wake: (() => void) | undefined;

  constructor(links: readonly Link[], roots: readonly string[], onIdle: () => void) {
    this.views = links.map((link) => new EnsembleView(link, roots, this.#onChange));
    this.#ticker = setInterval(() => {
      if (++this.#idleTicks > IDLE_TICKS_MAX) return onIdle();
      for (const view of this.views) view.tick();
      this.#onChange();
    }, TICK_MS);
  }

  /** Returns undefined if the page was closed meanwhile, or has sent a newer poll. */
  async poll(
    queries: readonly Query[],
    { waits, signal }: { waits: boolean; signal: AbortSignal },
  ): Promise<Report[] | undefined> {
    const serial = ++this.#polls;
    this.#idleTicks = 0;
    this.#wake?.();
    if (waits && !this.#hasChanged)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    if (waits) await sleep(Math.max(0, this.#nextReportAt - performance.now()), undefined, { signal });
    if (this.#isClosed || serial !== this.#polls) return undefined;
    const startedAt = performance.now();
    const reports = this.views.map((view, index) => view.report(queries[index] ?? { open: [] }));
    const pause = (performance.now() - startedAt) * PAUSE.timesCost;
    this.#nextReportAt = performance.now() + Math.min(Math.max(pause, PAUSE.msMin), PAUSE.msMax);
    this.#hasChanged = false;
    return reports;
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#ticker);
    for (const view of this.views) view.close();
    this.#wake?.();
  }

  readonly #onChange = (): void => {
    this.#hasChanged = true;
    this.#wake?.();
  };
}
