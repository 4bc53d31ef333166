import { FrameReader } from 'zookeeper-protocol-ts';
import {
  type SaslClientMechanism,
  SaslConversation,
  SaslLogin,
  type SaslServerMechanism,
  toClientMechanism,
  toServerMechanism,
} from 'zookeeper-protocol-ts/internal';
import { type QuorumSaslConfig, saslEnvironment } from '../config/sasl-config.ts';
import { HandshakeDeadlines } from '../connection/handshake-deadlines.ts';
import { RateLimitedLog } from '../connection/rate-limited-log.ts';
import { addressesOf, type Ensemble } from '../ensemble.ts';
import {
  type DialHandler,
  type Hash,
  type Millis,
  type Random,
  type RunLog,
  type Stream,
  type StreamHandler,
  textOf,
} from '../ports.ts';
import { parseKerberosName } from '../tree/kerberos-name.ts';
import { AuthHandshake, type HandshakeSide } from './auth-handshake.ts';
import { AuthStatus, readAuthPacket, startsWithAuthPacket, writeAuthPacket } from './auth-packet.ts';
import { announcesRollCall, readGreeting } from './election-greeting.ts';

export interface QuorumAuthenticationOptions {
  readonly config: QuorumSaslConfig;
  readonly ensemble: Pick<Ensemble, 'members'>;
  readonly hash: Hash;
  readonly random: Random;
  readonly runLog: RunLog;
  readonly now: () => Millis;
  /** How long an exchange may take. */
  readonly exchangeMsMax: Millis;
  /** {@link QuorumAuthentication.nextDeadline} may have changed. */
  readonly onDeadline: () => void;
}

const EMPTY = new Uint8Array(0);

/**
 * SASL on the election port and the quorum port (`SaslQuorumAuthLearner`, `SaslQuorumAuthServer`).
 *
 * Where it is required, no byte of a stream reaches the election or the leader before the exchange has succeeded. That includes the
 * greeting on the election port, which precedes the exchange and would replace a member's connection.
 */
export class QuorumAuthentication {
  readonly #options: QuorumAuthenticationOptions;
  readonly #client: SaslClientMechanism | undefined;
  readonly #server: SaslServerMechanism;
  readonly #handshakes: HandshakeDeadlines<AuthHandshake>;
  readonly #refusals: RateLimitedLog;
  #isClosed = false;

  constructor(options: QuorumAuthenticationOptions) {
    const { accounts, credentials } = options.config;
    const environment = saslEnvironment('quorum', options);
    this.#options = options;
    this.#client = credentials && toClientMechanism(credentials, environment);
    this.#server = toServerMechanism(accounts, environment);
    this.#handshakes = new HandshakeDeadlines(options.exchangeMsMax);
    this.#refusals = new RateLimitedLog(options.runLog);
  }

  nextDeadline(): Millis {
    return this.#handshakes.nextDeadline();
  }

  wake(now: Millis): void {
    for (const handshake of this.#handshakes.takeOverdue(now)) handshake.onTimeout();
  }

  close(): void {
    this.#isClosed = true;
    for (const handshake of this.#handshakes.takeOverdue(Number.POSITIVE_INFINITY)) handshake.refuse();
  }

  /** Authenticates on a stream that this server has dialled, then calls the handler. */
  initiate(stream: Stream, host: string, handler: DialHandler): StreamHandler | undefined {
    if (this.#isClosed) return undefined;
    if (this.#client === undefined) return handler.onOpened(stream);
    let status: number | undefined;
    const fail = (reason: string): void => {
      handshake.refuse();
      handler.onFailure(new Error(`SASL authentication failed: ${reason}`));
    };
    const login = new SaslLogin(this.#client, host, {
      send: (token) => stream.write(writeAuthPacket({ status: AuthStatus.inProgress, token })),
      onEnd: (error) => {
        if (error === undefined && status === AuthStatus.success) handshake.admit(() => handler.onOpened(stream));
        else fail(error?.message ?? 'it did not confirm the exchange');
      },
    });
    const handshake = this.#begin(stream, {
      read: (frames) => {
        // The bytes after the last packet belong to the next handler.
        const packet = status === AuthStatus.success ? undefined : readAuthPacket(frames);
        if (packet === undefined) return false;
        ({ status } = packet);
        if (status === AuthStatus.error)
          fail(login.explain('it rejected the credentials (wrong password or unknown user)'));
        else login.onToken(packet.token);
        return true;
      },
      onBroken: (reason) =>
        fail(
          status === undefined
            ? login.explain(`the peer does not authenticate (quorum.auth.enableSasl): ${reason}`)
            : reason,
        ),
      close: () => login.close(),
    });
    login.start();
    return handshake;
  }

  /**
   * Checks a server that has dialled this one. Calls `open` if it may enter.
   * @param openUnlisted called instead for a roll call by a Kerberos principal whose host is not listed
   */
  accept(
    stream: Stream,
    port: 'election' | 'quorum',
    open: (stream: Stream) => StreamHandler | undefined,
    openUnlisted?: (stream: Stream) => StreamHandler | undefined,
  ): StreamHandler {
    const { required } = this.#options.config;
    const conversation = new SaslConversation(() => this.#server.accept());
    let greeting: Uint8Array | undefined = port === 'election' ? undefined : EMPTY;
    let hasBegun = false;
    const fail = (reason: string): void => {
      if (hasBegun) stream.write(writeAuthPacket({ status: AuthStatus.error, token: EMPTY }));
      if (hasBegun || required) this.#logFailure(stream, port, hasBegun ? reason : undefined);
      if (required) handshake.refuse();
      else handshake.admit(open, greeting);
    };
    const onToken = (token: Uint8Array): void =>
      conversation.step(token, (step) => {
        if ('error' in step) return fail(step.error.message);
        if (!step.complete)
          return stream.write(writeAuthPacket({ status: AuthStatus.inProgress, token: step.token ?? EMPTY }));
        const succeed = (next: typeof open): void => {
          stream.write(writeAuthPacket({ status: AuthStatus.success, token: step.token ?? null }));
          handshake.admit(next, greeting);
        };
        if (this.#isMember(step.peerName)) return succeed(open);
        const reason = `${JSON.stringify(step.peerName)} is not name/host@REALM with a host of the server lines`;
        const mayAsk = hostOf(step.peerName) !== undefined && isOfRollCall(greeting);
        if (!mayAsk || openUnlisted === undefined) return fail(reason);
        this.#logFailure(stream, port, reason);
        succeed(openUnlisted);
      });
    const handshake = this.#begin(stream, {
      read: (frames) => {
        greeting ??= takeGreeting(frames);
        const isPacket = greeting && startsWithAuthPacket(frames);
        if (isPacket === false) fail('it abandoned the exchange');
        if (isPacket !== true) return false;
        hasBegun = true;
        const packet = readAuthPacket(frames);
        if (packet !== undefined) onToken(packet.token ?? EMPTY);
        return packet !== undefined;
      },
      onBroken: fail,
      // A health check.
      onSilentClose: () => handshake.refuse(),
      close: () => conversation.close(),
    });
    return handshake;
  }

  #begin(stream: Stream, side: HandshakeSide): AuthHandshake {
    const close = (): void => {
      this.#handshakes.delete(handshake);
      side.close();
    };
    const handshake = new AuthHandshake(stream, { ...side, close });
    this.#handshakes.add(handshake, this.#options.now());
    this.#options.onDeadline();
    return handshake;
  }

  /** Every user of a realm can get a ticket, so the principal must name a member's host (CVE-2023-44981). */
  #isMember(peerName: string | undefined): boolean {
    const { config, ensemble } = this.#options;
    if (config.accounts.mechanism !== 'GSSAPI') return true;
    const host = hostOf(peerName);
    return [...ensemble.members]
      .flatMap(addressesOf)
      .some(({ quorumAddress }) => quorumAddress.host.toLowerCase() === host);
  }

  /** @param reason undefined if the peer has not begun an exchange */
  #logFailure({ remote }: Stream, port: string, reason: string | undefined): void {
    const { config, now } = this.#options;
    const verdict = config.required ? 'is refused' : 'is admitted, because quorum.auth.serverRequireSasl is not set';
    const why =
      reason === undefined
        ? 'the peer does not authenticate (quorum.auth.learnerRequireSasl)'
        : `SASL authentication failed: ${reason}`;
    this.#refusals.refused('quorum.auth', `${textOf(remote)} on the ${port} port ${verdict}: ${why}`, now());
  }
}

const hostOf = (principal = ''): string | undefined => parseKerberosName(principal)?.host?.toLowerCase();

/** @param bytes those of {@link takeGreeting}; none on the quorum port */
function isOfRollCall(bytes: Uint8Array = EMPTY): boolean {
  const frames = new FrameReader();
  frames.push(bytes);
  const greeting = readGreeting(frames);
  return greeting !== undefined && announcesRollCall(greeting);
}

/** The bytes of the greeting, or undefined until all have arrived. */
function takeGreeting(frames: FrameReader): Uint8Array | undefined {
  const all = frames.peek(frames.buffered);
  return readGreeting(frames) && all?.subarray(0, all.length - frames.buffered);
}
