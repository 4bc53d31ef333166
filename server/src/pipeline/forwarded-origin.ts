import type { Id } from 'zookeeper-protocol-ts';
import type { Origin } from '../request/request.ts';
import type { LinkId } from '../zab/contract.ts';

/** A client of a learner. The learner forwards its requests and sends the replies. */
export class ForwardedOrigin implements Origin {
  /** The link to the learner. */
  readonly link: LinkId;
  readonly identities: readonly Id[];
  readonly isSuperuser: boolean;

  constructor(link: LinkId, identities: readonly Id[], { skipAcl }: { readonly skipAcl: boolean }) {
    this.link = link;
    this.identities = identities;
    this.isSuperuser = skipAcl || identities.some(({ scheme }) => scheme === 'super');
  }
}
