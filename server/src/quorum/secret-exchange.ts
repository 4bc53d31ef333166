/**
 * How the members of an ensemble agree on the secret of session passwords, under one leader. Only members that announce
 * this program take part.
 *
 * 1. A learner reports the secret that it has, as soon as it serves. A leader that has lost the secret gets it back
 *    this way.
 * 2. The leader sends its secret and the password mode: in reply, and after each change.
 * 3. The learner stores the secret, and confirms it with another report.
 *
 * Invariant: steps 1 and 2 precede the pings that grant the first leases. So no server checks a password before it has
 * the secret that a quorum knows.
 */
import { type ServerId, toServerId } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import type { Clock, Millis, RunLog } from '../ports.ts';
import { formatSecret, parseSecret, type SecretFile, type SessionSecret } from '../storage/secret-file.ts';
import type { LinkId } from '../zab/contract.ts';
import type { PasswordMode, SecretMessage } from '../zab/messages.ts';
import type { QuorumDriver } from './quorum-driver.ts';

export interface SecretExchangeOptions {
  readonly config: ServerConfig;
  readonly agreement: Pick<QuorumDriver, 'peer' | 'toLeader' | 'toLearner'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly file: SecretFile;
  readonly runLog: RunLog;
  /** The secret can't be saved. */
  readonly onFailure: (error: Error) => void;
}

const DISABLED = 'sessionSecretEnabled is false';

export class SecretExchange {
  readonly #options: SecretExchangeOptions;
  #mode: PasswordMode = 'pending';
  #lastLogged = '';
  /**
   * On a leader: new sessions wait for the last confirmations until then. One member's slow disk must not block them.
   */
  #pendingUntil: Millis | undefined;
  /** On a leader: the learners that have reported, and what each was sent last. */
  readonly #sent = new Map<LinkId, SecretMessage | undefined>();

  constructor(options: SecretExchangeOptions) {
    this.#options = options;
  }

  get #members(): readonly ServerId[] {
    return [...this.#options.agreement.peer.membership.committed.members].map(({ id }) => id);
  }

  /** Which password a new session gets. */
  get mode(): PasswordMode {
    return this.#mode;
  }

  get secret(): Uint8Array {
    return this.#options.file.secret.bytes;
  }

  /** Whether every listed member ran this program when it was seen last. */
  get isConfirmedByAll(): boolean {
    const { agreement, file } = this.#options;
    // Each turn asks, so this makes no list.
    for (const { id } of agreement.peer.membership.committed.members)
      if (!file.secret.confirmedBy.includes(id)) return false;
    return true;
  }

  start(): void {
    const { agreement, config, file } = this.#options;
    const { role, leader, leaderVersion } = agreement.peer;
    if (role === 'standalone') {
      if (config.sessionSecretEnabled) this.#mode = 'secret';
      else this.#useConstant(DISABLED, 'warn');
    } else if (role === 'leader') {
      this.onLearnersChanged();
    } else if (leaderVersion !== undefined) {
      this.#report();
    } else {
      this.#useConstant(`server ${leader}, the leader, runs Apache ZooKeeper or an older version`, 'warn');
      const { confirmedBy } = file.secret;
      if (confirmedBy.length > 0)
        this.#save({ ...file.secret, confirmedBy: confirmedBy.filter((id) => id !== leader) });
    }
  }

  onMessage(link: LinkId, { text, mode }: SecretMessage): void {
    const secret = parseSecret(text);
    if (secret === undefined) this.#options.runLog.warn('another server sent an unreadable session secret');
    else if (this.#options.agreement.peer.role === 'leader') this.#onReport(link, secret);
    else this.#onLeaderSecret(secret, mode);
  }

  onLearnersChanged(): void {
    if (this.#options.agreement.peer.role === 'leader') this.#decide(this.#options.file.secret);
  }

  /** Rechecks a pending mode. A leader wakes twice per tick. */
  wake(): void {
    if (this.#mode === 'pending') this.onLearnersChanged();
  }

  #onReport(link: LinkId, reported: SessionSecret): void {
    const { agreement, file } = this.#options;
    const id = agreement.peer.reign?.learner(link)?.id;
    if (id === undefined) return;
    if (!this.#sent.has(link)) this.#sent.set(link, undefined);
    const secret = this.#members.includes(id) && reported.wasUsed && !file.secret.wasUsed ? reported : file.secret;
    const isConfirmed = reported.bytes.equals(secret.bytes);
    this.#decide(isConfirmed ? { ...secret, confirmedBy: [...secret.confirmedBy, id] } : secret);
  }

  /** The leader chooses the mode. */
  #decide(secret: SessionSecret): void {
    const { agreement, config } = this.#options;
    const learners = [...(agreement.peer.reign?.learners ?? [])];
    const foreign = learners.filter(({ version }) => version === undefined).map(({ id }) => id);
    // A new member confirms before the leader's list names it.
    const isKnown = (id: ServerId) => this.#members.includes(id) || learners.some((learner) => learner.id === id);
    const confirmedBy = [...new Set([toServerId(config.serverId), ...secret.confirmedBy])]
      .filter((id) => isKnown(id) && !foreign.includes(id))
      .sort((a, b) => a - b);
    const missing = this.#members.filter((id) => !confirmedBy.includes(id));
    const isServing = (id: ServerId) => learners.some((learner) => learner.id === id && learner.phase === 'serving');
    if (!config.sessionSecretEnabled) {
      this.#useConstant(DISABLED, 'warn');
    } else if (foreign.length > 0) {
      this.#useConstant(`server ${foreign.join(', ')} runs Apache ZooKeeper or an older version`, 'warn');
    } else if (missing.length === 0) {
      this.#use('secret');
    } else if (missing.every(isServing) && this.#mayWait()) {
      this.#use('pending');
    } else {
      this.#useConstant(`server ${missing.join(', ')} has not confirmed the secret`, secret.wasUsed ? 'warn' : 'info');
    }
    this.#save({ bytes: secret.bytes, wasUsed: secret.wasUsed || this.#mode === 'secret', confirmedBy });
    this.#publish();
  }

  #mayWait(): boolean {
    const { clock, config } = this.#options;
    this.#pendingUntil ??= clock.now() + config.syncLimit * config.tickTimeMs;
    return clock.now() < this.#pendingUntil;
  }

  #publish(): void {
    const { agreement } = this.#options;
    const message = this.#message();
    for (const [link, sent] of this.#sent) {
      if (agreement.peer.reign?.learner(link) === undefined) {
        this.#sent.delete(link);
      } else if (sent?.text !== message.text || sent.mode !== message.mode) {
        this.#sent.set(link, message);
        agreement.toLearner(link, message);
      }
    }
  }

  #onLeaderSecret(secret: SessionSecret, mode: PasswordMode): void {
    const { config, file } = this.#options;
    if (!config.sessionSecretEnabled) this.#useConstant(DISABLED, 'warn');
    else if (mode === 'constant')
      this.#useConstant("the leader's log has the reason", secret.wasUsed ? 'warn' : 'info');
    else this.#use(mode);
    this.#save(secret, secret.bytes.equals(file.secret.bytes) ? undefined : () => this.#report());
  }

  #report(): void {
    const { agreement } = this.#options;
    // The leader may have changed during a save, and Apache's doesn't know this packet.
    if (agreement.peer.leaderVersion !== undefined) agreement.toLeader(this.#message());
  }

  #message(): SecretMessage {
    return { kind: 'secret', text: formatSecret(this.#options.file.secret), mode: this.#mode };
  }

  #save(secret: SessionSecret, saved?: () => void): void {
    this.#options.file.save(secret, (error) => (error === null ? saved?.() : this.#options.onFailure(error)));
  }

  #use(mode: 'secret' | 'pending'): void {
    this.#mode = mode;
    if (mode === 'pending') return;
    this.#pendingUntil = undefined;
    this.#log('info', "new sessions get passwords from the ensemble's secret");
  }

  #useConstant(reason: string, level: 'info' | 'warn'): void {
    this.#mode = 'constant';
    this.#log(level, `new sessions get passwords that any client can compute: ${reason}`);
  }

  #log(level: 'info' | 'warn', line: string): void {
    if (line !== this.#lastLogged) this.#options.runLog[level](line);
    this.#lastLogged = line;
  }
}
