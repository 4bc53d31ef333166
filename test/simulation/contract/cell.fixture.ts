/** One row in one situation: makes the call, judges its outcome, and looks for what it has left. */
import { getEventListeners } from 'node:events';
import { inspect } from 'node:util';
import { PartialBulkError } from 'zookeeper-recipes-ts';
import type { Clause, Outcome } from './kinds.fixture.ts';
import type { Options, Row } from './row.fixture.ts';
import type { Stage } from './stage.fixture.ts';

/** Without faults, a call settles within this time. So does one that has reached its limit. */
export const PROMPT_MS = 1_000;
/** After a fault, the client has reconnected and has sat out its pauses within this time. */
export const RECOVERY_MS = 10_000;
/** What goes on in the background has had its turn after this time. */
const QUIET_MS = 1_500;

/** How long the other client makes the call wait: not at all, for a moment, or until {@link Cell.unblock}. */
export type Contention = 'free' | 'brief' | 'lasting';
export const BRIEF_MS = 50;

const ABORTED = new Error('aborted');
/** A call on many jobs that may have changed some has the signal's reason as its cause. */
const isAborted = (error: unknown) => (error instanceof PartialBulkError ? error.cause : error) === ABORTED;

interface Settled {
  readonly outcome: Outcome;
  readonly atMs: number;
  readonly value: unknown;
}

export class Cell {
  readonly row: Row;
  readonly stage: Stage;
  /** What went against the contract. */
  readonly problems: string[] = [];
  subject: unknown;
  settled: Settled | undefined;
  calledAtMs = 0;
  /** Set by a situation that knows how often the call must have taken effect. */
  effects: 0 | 1 | undefined;
  /** Set by a situation that ends the recipe or the session. */
  hasEnded = false;
  readonly #contention: Contention;
  readonly #controller = new AbortController();
  #unblock: (() => Promise<unknown>) | undefined;
  #idleTimers = 0;

  constructor(row: Row, stage: Stage, contention: Contention) {
    this.row = row;
    this.stage = stage;
    this.#contention = contention;
  }

  async setUp(): Promise<void> {
    const { row, stage } = this;
    this.#idleTimers = stage.timers;
    this.#unblock = await row.waitsFor?.(stage);
    this.subject = await row.make(stage);
    if (this.#contention === 'free') this.unblock();
    await stage.sleep(BRIEF_MS);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(): void {
    this.#controller.abort(ABORTED);
  }

  get isBlocked(): boolean {
    return this.#unblock !== undefined;
  }

  unblock(): void {
    // The other client's part may depend on ours, which fails in many cells.
    this.#unblock?.().catch(() => undefined);
    this.#unblock = undefined;
  }

  /** @param instead is judged in place of the row's call, but for its result */
  call(options: Options = {}, instead?: () => Promise<unknown>): void {
    const { row, stage } = this;
    this.calledAtMs = stage.nowMs;
    const settle = (outcome: Outcome, value: unknown) => {
      this.settled = { outcome, value, atMs: stage.nowMs };
    };
    new Promise((resolve) => resolve(instead?.() ?? row.call(this.subject, options, stage))).then(
      (value) => {
        if (this.isBlocked) this.problems.push('resolved before its turn');
        if (instead === undefined && !matches(value, row.gives))
          this.problems.push(`resolved to ${inspect(value, { depth: 1 })}`);
        settle('result', value);
      },
      (error) => settle(isAborted(error) ? 'aborted' : (error?.code ?? error?.name), error),
    );
    if (this.#contention === 'brief') void stage.sleep(BRIEF_MS).then(() => this.unblock());
  }

  /** Waits for the call, and checks its outcome. */
  async expect(allowed: Clause, withinMs: number): Promise<void> {
    if ('absent' in allowed) throw new Error(allowed.absent);
    await this.stage.until(() => this.settled !== undefined, withinMs);
    const outcome = this.settled?.outcome;
    if (outcome === undefined) this.problems.push('did not settle in time');
    else if (!allowed.includes(outcome)) this.problems.push(`${outcome} instead of ${allowed.join(' or ')}`);
  }

  /** Runs something beside the call, which must resolve soon. */
  async beside(what: string, work: () => unknown): Promise<void> {
    let isSettled = false;
    new Promise((resolve) => resolve(work()))
      .catch((error) => this.problems.push(`${what} rejected with ${error?.code ?? error}`))
      .finally(() => {
        isSettled = true;
      });
    if (!(await this.stage.until(() => isSettled, RECOVERY_MS))) this.problems.push(`${what} did not settle in time`);
  }

  /** Ends the faults, checks the call's effect, ends the work as a program would, and looks for what is left. */
  async finish(): Promise<void> {
    const { row, stage, settled, subject } = this;
    if (settled === undefined) return;
    stage.heal();
    await stage.until(() => stage.base.connected || stage.base.lifecycle === 'STOPPED', RECOVERY_MS);
    await this.beside('leaving the scope', () => Promise.all(stage.scopes));
    await stage.sleep(QUIET_MS);
    if (getEventListeners(this.signal, 'abort').length > 0) this.problems.push('left a listener on its signal');
    const hasResolved = settled.outcome === 'result';
    await this.#checkEffect(hasResolved);
    if (hasResolved && isReleasable(settled.value))
      await this.beside('release', settled.value.release.bind(settled.value));
    if (hasResolved && stage.client.lifecycle === 'STARTED')
      await this.beside('clean-up', () => row.after?.(subject, stage));
    if (stage.client.lifecycle === 'STARTED') await this.beside('clean-up', () => row.tidy?.(subject, stage));
    const hasNotBegun = this.effects === 0;
    if (hasNotBegun && isReleasable(subject)) await this.beside('release', () => subject.release());
    if (hasResolved || hasNotBegun || !row.kind.closesOnFailure) await this.beside('close', () => row.close?.(subject));
    await this.#checkLeftovers();
  }

  async #checkEffect(hasResolved: boolean): Promise<void> {
    const { row, stage } = this;
    if (row.applied === undefined) return;
    const count = async () => Number(await row.applied?.(stage, this.subject));
    const promised = this.effects ?? (hasResolved ? 1 : row.isAllOrNothing ? 0 : undefined);
    const expected = row.isVolatile && this.hasEnded ? undefined : promised;
    if (expected !== undefined && (await count()) !== expected) await stage.sleep(RECOVERY_MS);
    const effects = await count();
    if (effects > 1 || effects !== (expected ?? effects)) this.problems.push(`took effect ${effects} times`);
  }

  async #checkLeftovers(): Promise<void> {
    const { stage, problems } = this;
    await stage.sleep(QUIET_MS);
    await stage.until(() => stage.ephemerals.length === 0, RECOVERY_MS);
    for (const path of stage.ephemerals) problems.push(`left the znode ${path}`);
    if (stage.base.lifecycle === 'STARTED') {
      if (stage.timers > this.#idleTimers) problems.push('left a timer');
      const { server, registry } = await stage.countWatches();
      if (server > 0) problems.push('left a watch on the server');
      if (registry > 0) problems.push('left a watch in the client');
      await this.beside('closing the client', () => stage.base.close());
    }
    if (stage.timers > 0) problems.push('left a timer in a closed client');
  }
}

const isReleasable = (value: unknown): value is { release(): Promise<void> } =>
  typeof value === 'object' && value !== null && 'release' in value;

function matches(value: unknown, expected: unknown): boolean {
  if (typeof expected === 'function') return expected(value);
  if (typeof expected !== 'object' || expected === null) return value === expected;
  if (typeof value !== 'object' || value === null) return false;
  if (Array.isArray(expected) && expected.length !== Reflect.get(value, 'length')) return false;
  return Object.entries(expected).every(([key, part]) => matches(Reflect.get(value, key), part));
}
