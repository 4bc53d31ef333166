import { randomBytes } from 'node:crypto';
import { connect, hasCode, type SaslCredentials } from 'zookeeper-client-ts';
import { debugLogger, systemPorts } from 'zookeeper-client-ts/internal';
import type { Scheme } from '../api.ts';
import type { EnsembleOptions, Identity } from '../ensemble/link.ts';
import type { Fields } from '../fields.ts';
import { Refusal } from '../refusal.ts';
import type { Visit } from './admission.ts';
import { Login } from './login.ts';
import { matchesSecret } from './token.ts';

export interface LoginPolicy {
  /** If set, every visitor needs it. */
  readonly password?: string | undefined;
  /** Who is admitted by an account of the ensemble, and needs one, if there is no password. Default: nobody. */
  readonly saslLogin?: 'everybody' | 'otherMachines' | undefined;
  /** The ensembles' transports carry the visitor's address, so a login must not move to another one. */
  readonly bindsToAddress?: boolean;
}

/** Whether local visitors are admitted by the token in the console's address, and not by a login. */
export const usesToken = ({ password, saslLogin }: LoginPolicy): boolean =>
  password === undefined && saslLogin !== 'everybody';

const LOGINS_MAX = 100;
const IDLE_MS_MAX = 3_600_000;
const SWEEP_MS = 60_000;
/** For each address, between two sweeps. */
const FAILURES_MAX = 10;
const ADDRESSES_MAX = 1000;

/** The logins and their credentials, in memory only. A browser holds nothing but a random token. */
export class Logins {
  readonly #policy: LoginPolicy;
  readonly #logins = new Map<string, Login>();
  readonly #failures = new Map<string, number>();
  readonly #sweeper = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  readonly #closing = new AbortController();

  constructor(policy: LoginPolicy) {
    this.#policy = policy;
  }

  get all(): Login[] {
    return [...this.#logins.values()];
  }

  /** `digest` accepts any password, so it is offered only where something else admits the visitor. */
  schemesFor(visit: Visit): Scheme[] {
    if (this.#policy.password !== undefined) return ['none', 'sasl', 'digest'];
    if (this.#isOpenTo(visit)) return ['sasl', 'digest'];
    return this.#policy.saslLogin === undefined ? [] : ['sasl'];
  }

  find(token: string, visit: Visit, ensembles: readonly EnsembleOptions[]): Login | undefined {
    let login = token === '' ? undefined : this.#logins.get(this.#keyOf(token, visit));
    if (login === undefined && this.#isOpenTo(visit)) {
      const key = this.#keyOf('', visit);
      login = this.#logins.get(key) ?? this.#add(key, new Login(undefined, ensembles, {}));
    }
    if (login !== undefined) login.usedAt = Date.now();
    return login;
  }

  /** @returns the token @throws Refusal */
  async signIn(form: Fields, visit: Visit, ensembles: readonly EnsembleOptions[]): Promise<string> {
    const failures = this.#failures.get(visit.address) ?? 0;
    if (failures >= FAILURES_MAX || this.#failures.size >= ADDRESSES_MAX) {
      throw new Refusal(429, 'Too many failed logins. Try again in a minute.');
    }
    // An attempt counts as failed until it succeeds, so parallel attempts can't exceed the limit.
    this.#failures.set(visit.address, failures + 1);
    const login = await this.#check(form, visit, ensembles);
    this.#failures.set(visit.address, (this.#failures.get(visit.address) ?? 1) - 1);
    const token = randomBytes(32).toString('base64url');
    this.#add(this.#keyOf(token, visit), login);
    return token;
  }

  async signOut(token: string, visit: Visit): Promise<void> {
    if (token !== '') await this.#remove(this.#keyOf(token, visit));
  }

  async close(): Promise<void> {
    clearInterval(this.#sweeper);
    this.#closing.abort();
    await Promise.all([...this.#logins.keys()].map((key) => this.#remove(key)));
  }

  /** Such a visitor has shown the console's token, and needs no login. */
  #isOpenTo({ mayUseToken }: Visit): boolean {
    return mayUseToken && usesToken(this.#policy);
  }

  /** A local login may have proved nothing, so its token is worthless elsewhere. */
  #keyOf(token: string, { address, isLocal }: Visit): string {
    return [token, isLocal, this.#policy.bindsToAddress && address].join(' ');
  }

  async #check(form: Fields, visit: Visit, ensembles: readonly EnsembleOptions[]): Promise<Login> {
    const scheme = this.schemesFor(visit).find((each) => each === form.text('scheme'));
    if (scheme === undefined) throw new Refusal(401, 'This console does not accept that kind of login.');
    const required = this.#policy.password;
    if (required !== undefined && !matchesSecret(required, form.text('consolePassword', ''))) {
      throw new Refusal(401, 'The console password is wrong.');
    }
    if (scheme === 'none') return new Login('operator', ensembles, {});
    const [username, password] = [form.text('username'), form.text('password')];
    if (scheme === 'digest') {
      const identity: Identity = { authorization: [{ scheme, auth: `${username}:${password}` }] };
      return new Login(`digest:${username}`, ensembles, identity);
    }
    // The account admits the visitor, even if the ensemble would accept it without a password.
    if (password === '') throw new Refusal(401, 'The password is empty.');
    const sasl = { mechanism: 'DIGEST-MD5', username, password } as const;
    return new Login(username, await this.#accepting(ensembles, sasl), { sasl });
  }

  /** An account opens only the ensembles that have verified it. */
  async #accepting(ensembles: readonly EnsembleOptions[], sasl: SaslCredentials): Promise<EnsembleOptions[]> {
    const { signal } = this.#closing;
    const results = await Promise.allSettled(
      ensembles.map(async ({ connectString, tls, transport = systemPorts().transport }) => {
        const ports = { ...systemPorts(), transport };
        const client = await connect(connectString, {
          sasl,
          tls,
          ports,
          signal,
          ensembleTracker: false,
          canBeReadOnly: true,
          // The visitor is told of an outage, and this client does not keep trying.
          logger: debugLogger('zookeeper:framework', []),
        });
        await client.close();
      }),
    );
    const accepting = ensembles.filter((_, index) => results[index]?.status === 'fulfilled');
    if (accepting.length > 0) return accepting;
    const isRejected = results.some((result) => result.status === 'rejected' && hasCode(result.reason, 'AUTH_FAILED'));
    throw isRejected
      ? new Refusal(401, 'The ensemble does not accept this user and password.')
      : new Refusal(503, "The login can't be checked: no server accepts a connection.");
  }

  #add(key: string, login: Login): Login {
    if (this.#closing.signal.aborted) throw new Refusal(503, 'The console is closing.');
    if (this.#logins.size >= LOGINS_MAX) {
      const [unused] = [...this.#logins].find(([, { pages }]) => pages.size === 0) ?? [];
      if (unused === undefined) throw new Refusal(429, `The console has ${LOGINS_MAX} logins already.`);
      void this.#remove(unused);
    }
    this.#logins.set(key, login);
    return login;
  }

  async #remove(key: string): Promise<void> {
    const login = this.#logins.get(key);
    this.#logins.delete(key);
    await login?.close();
  }

  #sweep(): void {
    this.#failures.clear();
    for (const [key, { usedAt }] of this.#logins) if (Date.now() - usedAt >= IDLE_MS_MAX) void this.#remove(key);
  }
}
