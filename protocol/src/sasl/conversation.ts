import { shareClasses } from '../copies.ts';
import { toError } from '../thrown.ts';
import type { SaslClientMechanism, SaslExchange, SaslStep } from './mechanism.ts';

/** Kerberos needs three. */
const STEPS_MAX = 10;
const EMPTY = new Uint8Array(0);

/** Runs an exchange for code that uses callbacks. Every failure of a mechanism, and every token out of turn, becomes an outcome. */
export class SaslConversation {
  readonly #start: () => SaslExchange;
  #exchange: SaslExchange | undefined;
  #state: 'ready' | 'stepping' | 'closed' = 'ready';
  #steps = 0;

  constructor(start: () => SaslExchange) {
    this.#start = start;
  }

  /** Calls back once, before it returns if the mechanism is synchronous. {@link close} cancels the callback. */
  step(token: Uint8Array, done: (outcome: SaslStep | { readonly error: Error }) => void): void {
    const fail = (thrown: unknown): void => {
      this.close();
      done({ error: toError(thrown) });
    };
    const succeed = (step: SaslStep): void => {
      if (!isStep(step)) return fail('the mechanism did not return { token, complete }');
      this.#state = 'ready';
      if (step.complete) this.close();
      done(step);
    };
    if (this.#state === 'closed') return fail('a token arrived after the end of the exchange');
    if (this.#state === 'stepping') return fail('a token arrived out of turn');
    if (++this.#steps > STEPS_MAX) return fail(`the exchange did not end within ${STEPS_MAX} steps`);
    this.#state = 'stepping';
    let result: ReturnType<SaslExchange['step']>;
    try {
      this.#exchange ??= this.#start();
      result = this.#exchange.step(token);
    } catch (error) {
      return fail(error);
    }
    if (!isPending(result)) return succeed(result);
    result.then(
      (step) => this.#state === 'stepping' && succeed(step),
      (error) => this.#state === 'stepping' && fail(error),
    );
  }

  close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    try {
      this.#exchange?.close?.();
    } catch {
      // The outcome is decided, and a failed clean-up must not affect other connections.
    }
  }
}

const isPending = (result: SaslStep | PromiseLike<SaslStep>): result is PromiseLike<SaslStep> =>
  typeof result === 'object' && result !== null && 'then' in result;

const isStep = (step: SaslStep | undefined): boolean =>
  typeof step?.complete === 'boolean' && ArrayBuffer.isView(step.token ?? EMPTY);

/** How a {@link SaslLogin} reaches its connection. */
export interface SaslLoginHandler {
  send(token: Uint8Array): void;
  /** Without an error, the mechanism is satisfied and the server has answered every token. */
  onEnd(error?: Error): void;
}

/** The client's side of an exchange, on the client port and between servers. */
export class SaslLogin {
  readonly #conversation: SaslConversation;
  readonly #handler: SaslLoginHandler;
  #sent = 0;
  /** Of the mechanisms that ZooKeeper has, only DIGEST-MD5 begins with an empty token. */
  #isDigest = false;
  #hasSentLast = false;

  constructor(mechanism: SaslClientMechanism, host: string, handler: SaslLoginHandler) {
    this.#conversation = new SaslConversation(() => mechanism.initiate({ host }));
    this.#handler = handler;
  }

  start(): void {
    this.onToken(EMPTY);
  }

  /** Takes the token of a reply that reports no error. */
  onToken(token: Uint8Array | null): void {
    if (this.#hasSentLast) return this.#handler.onEnd();
    if (token === null) {
      this.close();
      const reason = this.#sent === 1 ? 'has no SASL configured' : 'rejected the credentials (allowSaslFailedClients)';
      return this.#handler.onEnd(new Error(this.explain(`the server ${reason}`)));
    }
    this.#conversation.step(token, (step) => {
      if ('error' in step) return this.#handler.onEnd(step.error);
      if (step.complete && step.token === undefined && this.#sent > 0) return this.#handler.onEnd();
      this.#hasSentLast = step.complete;
      if (this.#sent++ === 0) this.#isDigest = !step.token?.length;
      this.#handler.send(step.token ?? EMPTY);
    });
  }

  /** @internal Adds a cause that looks like any other refusal on the wire. */
  explain(refusal: string): string {
    const cause = 'Apache ZooKeeper after 3.9.5 refuses DIGEST-MD5 unless it has fips-mode=false';
    return this.#isDigest ? `${refusal}; ${cause}` : refusal;
  }

  close(): void {
    this.#conversation.close();
  }
}

shareClasses({ SaslConversation, SaslLogin });
