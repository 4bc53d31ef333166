import { ErrorCode, MarshallingError, operations, toHex, ZERO_ZXID } from 'zookeeper-protocol-ts';
import {
  SaslConversation,
  type SaslServerMechanism,
  type SaslStep,
  toServerMechanism,
} from 'zookeeper-protocol-ts/internal';
import { type AuthenticationConfig, type ClientSaslConfig, saslEnvironment } from '../config/sasl-config.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import { type Clock, type Hash, log, type Random, type RunLog } from '../ports.ts';
import { SUPERUSER } from '../request/authenticate.ts';
import type { ClientRequest } from '../request/request.ts';
import { parseKerberosName } from '../tree/kerberos-name.ts';

export interface ClientAuthenticationOptions {
  readonly config: AuthenticationConfig;
  readonly clock: Clock;
  readonly hash: Hash;
  readonly random: Random;
  readonly runLog: RunLog;
  readonly refusals: RateLimitedLog;
}

type Request = ClientRequest<ClientConnection>;

/** Answers SASL tokens, and refuses clients that lack a required identity (the original's `processSasl` and `AuthenticationHelper`). */
export class ClientAuthentication {
  readonly #options: ClientAuthenticationOptions;
  readonly #mechanism: SaslServerMechanism | undefined;
  readonly #required: readonly string[];

  constructor(options: ClientAuthenticationOptions) {
    const { sasl, requiredAuthSchemes = [] } = options.config;
    this.#options = options;
    this.#mechanism = sasl && toServerMechanism(sasl, saslEnvironment('client', options));
    this.#required = requiredAuthSchemes;
  }

  /** @returns true if the request must not run: its connection is closed then */
  refuseIfUnauthenticated({ origin: connection, xid }: Request): boolean {
    if (this.#required.length === 0) return false;
    for (const { scheme } of connection.identities)
      if (scheme !== null && this.#required.includes(scheme)) return false;
    if (connection.isClosed) return true;
    connection.startReply(xid, ZERO_ZXID);
    connection.endReply(ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    connection.close(`it did not authenticate, and this server requires ${this.#required.join(' or ')}`);
    return true;
  }

  onToken(request: Request): void {
    const { origin: connection } = request;
    if (connection.isClosed) return;
    let token: Uint8Array | null;
    try {
      ({ token } = operations.sasl.request.read(request.body));
    } catch (error) {
      if (!(error instanceof MarshallingError)) throw error;
      return connection.close('an unreadable SASL token');
    }
    const mechanism = this.#mechanism;
    if (mechanism === undefined) return this.#tolerate(request, 'this server has no SASL configured');
    connection.sasl ??= new SaslConversation(() => mechanism.accept());
    connection.sasl.step(token ?? new Uint8Array(0), (step) => {
      if ('error' in step) this.#fail(request, step.error.message);
      else if (step.complete) this.#succeed(request, step);
      else reply(request, step.token ?? new Uint8Array(0));
    });
  }

  #succeed(request: Request, { token, peerName }: SaslStep): void {
    if (typeof peerName !== 'string' || peerName === '')
      return this.#fail(request, 'the mechanism returned no peerName');
    const { config, runLog } = this.#options;
    const { origin: connection } = request;
    const id = toId(peerName, config.sasl?.shortNames);
    const ids = [{ scheme: 'sasl', id }, ...(config.sasl?.superUsers?.includes(id) ? [SUPERUSER] : [])];
    if (!connection.addIdentities(ids)) return this.#fail(request, 'the connection has too many identities');
    reply(request, token ?? null);
    const [session, client] = [toHex(connection.sessionId), connection.remote];
    log(runLog, 'info', `session ${session}: authentication by sasl as ${JSON.stringify(id)} succeeded for ${client}`, {
      session,
      client,
    });
  }

  #fail(request: Request, reason: string): void {
    const isRequired = this.#required.includes('sasl');
    if (!isRequired && this.#options.config.sasl?.allowFailedClients === true) return this.#tolerate(request, reason);
    reply(request, null, isRequired ? ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH : ErrorCode.AUTH_FAILED);
    request.origin.close(`SASL authentication failed: ${reason}`);
  }

  /** The connection stays open, without an identity. */
  #tolerate(request: Request, reason: string): void {
    const { refusals, clock } = this.#options;
    const client = request.origin.remote;
    refusals.refused('sasl', `SASL authentication of ${client} failed: ${reason}`, clock.now(), { client });
    reply(request, null);
  }
}

/** Java's client reads a token even after an error. */
function reply({ origin: connection, xid }: Request, token: Uint8Array | null, error: ErrorCode = ErrorCode.OK): void {
  operations.sasl.response.write(connection.startReply(xid, ZERO_ZXID, error), { token });
  connection.endReply(ErrorCode.OK);
}

/** Principals of other realms stay whole, so that they can't pass for local users. */
function toId(peerName: string, shortNames: ClientSaslConfig['shortNames']): string {
  const principal = parseKerberosName(peerName);
  if (shortNames === undefined || principal === undefined || principal.realm !== shortNames.realm) return peerName;
  const host = shortNames.removeHost || principal.host === undefined ? '' : `/${principal.host}`;
  return principal.name + host + (shortNames.removeRealm ? '' : `@${principal.realm}`);
}
