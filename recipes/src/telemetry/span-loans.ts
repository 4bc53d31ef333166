/**
 * Keeps background work out of the trace of the code that started it.
 *
 * A call borrows its caller's span. All work that the call starts inherits a context in which the span disappears when
 * the call settles. So it does not matter whether the span has ended, is sampled or is remote. The caller's own context
 * never changes.
 */
import { type Context, context, trace } from '@opentelemetry/api';
import { isPromise, type SpanHook, spanHooks } from 'zookeeper-client-ts/internal';

/** Returns the function that removes the hook. */
export function hookSpans(): () => void {
  const hook: SpanHook = { drop: (run) => () => withoutSpan(run), lend: (run) => () => lendActiveSpan(run) };
  spanHooks.push(hook);
  return () => {
    if (spanHooks.includes(hook)) spanHooks.splice(spanHooks.indexOf(hook), 1);
  };
}

function withoutSpan<T>(run: () => T): T {
  const active = context.active();
  return trace.getSpan(active) === undefined ? run() : context.with(trace.deleteSpan(active), run);
}

/** `run` has the active span until it returns, or until the promise that it returns settles. */
export function lendActiveSpan<T>(run: () => T): T {
  const lender = context.active();
  if (trace.getSpan(lender) === undefined) return run();
  const loan: Loan = { lender };
  const end = (): void => {
    loan.lender = undefined;
  };
  let result: T | undefined;
  try {
    result = context.with(new BorrowingContext(trace.deleteSpan(lender), loan), run);
    // `finally` makes a new promise, whose rejection still counts as unhandled if nobody handles it.
    return isPromise(result) ? (Promise.resolve(result).finally(end) as T) : result;
  } finally {
    if (!isPromise(result)) end();
  }
}

interface Loan {
  /** It may have borrowed the span itself. Undefined after the loan, so background work does not keep the span in memory. */
  lender: Context | undefined;
}

/** The API does not export the key under which a context holds its span, but it asks any context for that key. */
const SPAN_KEY: unknown = trace.getSpan({ getValue: (key: symbol) => key } as Context);

/** Contexts that are derived from this one share its loan, until they get a span of their own. */
class BorrowingContext implements Context {
  /** All values but the span. */
  readonly #rest: Context;
  readonly #loan: Loan;

  constructor(rest: Context, loan: Loan) {
    this.#rest = rest;
    this.#loan = loan;
  }

  getValue(key: symbol): unknown {
    return (key === SPAN_KEY ? this.#loan.lender : this.#rest)?.getValue(key);
  }

  setValue(key: symbol, value: unknown): Context {
    const rest = this.#rest.setValue(key, value);
    return key === SPAN_KEY ? rest : new BorrowingContext(rest, this.#loan);
  }

  deleteValue(key: symbol): Context {
    return key === SPAN_KEY ? this.#rest : new BorrowingContext(this.#rest.deleteValue(key), this.#loan);
  }
}
