/**
 * What only `simulate` subscribes to: the errors that we catch, and the work that we hand to a program.
 * Without a subscriber none is built.
 */
import { publisher } from './publisher.ts';

export const CAUGHT_CHANNEL = 'curator-ts:internal:caught';
export const WORK_CHANNEL = 'curator-ts:internal:work';

export interface CaughtMessage {
  readonly error: unknown;
  /** What has failed, as in its log line. Undefined if the error is meant for a caller. */
  readonly origin: { readonly line?: unknown; readonly recipe?: unknown; readonly path?: unknown } | undefined;
}

export interface WorkMessage {
  /** The same in each process, and for each attempt: `the job order-17 of /orders`. */
  readonly what: string;
  /** `loses`: its claim is gone, so another instance may have it by now. */
  readonly event: 'begins' | 'finishes' | 'fails' | 'gives back' | 'loses';
  readonly attempt?: number | undefined;
  /** Why it fails. */
  readonly error?: unknown;
}

const caught = publisher<CaughtMessage>(CAUGHT_CHANNEL);

/**
 * Call it wherever a program's error ends with us, or may: a failed assertion must fail its test.
 * @param origin given if no caller receives the error
 */
export const publishCaught = (error: unknown, origin?: CaughtMessage['origin']): void =>
  caught(() => ({ error, origin }));

export const publishWork = /* @__PURE__ */ publisher<WorkMessage>(WORK_CHANNEL);
