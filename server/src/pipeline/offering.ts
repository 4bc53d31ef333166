import type { Wish } from 'zookeeper-protocol-ts/internal';
import { bufferSizesFor } from '../config/buffer-sizes.ts';
import type { ServerConfig } from '../config/config.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Database } from '../database.ts';
import { Broker } from '../offers/broker.ts';
import type { Clock } from '../ports.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import type { LinkId } from '../zab/contract.ts';
import type { OffersMessage } from '../zab/messages.ts';
import { ForwardedOrigin } from './forwarded-origin.ts';
import { OfferDesk } from './offer-desk.ts';

export interface OfferingOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly database: Database;
  readonly agreement: QuorumDriver;
  readonly refusals: RateLimitedLog;
  readonly askForTurn: () => void;
}

/**
 * Joins the desks of all members with the leader's broker.
 *
 * Invariant: a notice follows the commits before it on the learner's link. So a client can read what it is offered.
 */
export class Offering {
  readonly desk: OfferDesk;
  /** Only on a leader or standalone server. */
  readonly broker: Broker | undefined;
  readonly #options: OfferingOptions;

  /** @param isLeaving on a server that leads: whether the deletion of a znode is proposed */
  constructor(options: OfferingOptions, isLeaving: ((path: string) => boolean) | undefined) {
    const { config, clock, database, agreement, refusals } = options;
    this.#options = options;
    this.desk = new OfferDesk((connection, wish) => this.#toBroker(connection, wish));
    this.broker =
      isLeaving &&
      new Broker({
        tree: database.tree,
        isLeaving,
        bytesMax: config.offersBytesMax ?? bufferSizesFor(config).offersBytesMax,
        tell: (home, notice) =>
          home === 'here'
            ? this.desk.onNotice(notice)
            : agreement.toLearner(home as LinkId, { kind: 'notice', notice }),
        onFull: (path) => {
          const line = `the workers of ${path} get no offers for now, and cost more: raise offersBytesMax`;
          refusals.refused('offersBytesMax', line, clock.now(), { path });
        },
      });
  }

  onMessage(link: LinkId, message: OffersMessage): void {
    if (message.kind === 'notice') return this.desk.onNotice(message.notice);
    const { sessionId, identities, wish } = message;
    const principal = new ForwardedOrigin(link, identities, this.#options.config);
    this.broker?.onWish({ home: link, sessionId, principal }, wish);
  }

  onLearnersChanged(): void {
    const { reign } = this.#options.agreement.peer;
    this.broker?.keepHomes((home) => home === 'here' || reign?.learner(home as LinkId) !== undefined);
  }

  /** Call it before the output of a turn leaves. */
  turn(): void {
    const { broker } = this;
    if (broker?.wantsTurn || Number.isFinite(broker?.dueAt)) broker?.turn(this.#options.clock.now());
  }

  #toBroker(connection: ClientConnection, wish: Wish): void {
    const { agreement, askForTurn } = this.#options;
    const { sessionId, isSuperuser, aclSettings } = connection;
    const identities = wish.path === undefined ? [] : connection.identities;
    if (this.broker === undefined) agreement.toLeader({ kind: 'wish', sessionId, identities, wish });
    else this.broker.onWish({ home: 'here', sessionId, principal: { identities, isSuperuser, aclSettings } }, wish);
    askForTurn();
  }
}
