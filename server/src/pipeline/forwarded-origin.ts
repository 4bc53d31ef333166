import type { Id } from 'zookeeper-protocol-ts';
import type { Origin, Stay } from '../request/request.ts';
import type { AclSettings } from '../tree/permissions.ts';
import type { LinkId } from '../zab/contract.ts';

/** A client of a learner. The learner forwards its requests and sends the replies. */
export class ForwardedOrigin implements Origin {
  /** The link to the learner. */
  readonly link: LinkId;
  readonly identities: readonly Id[];
  readonly isSuperuser: boolean;
  readonly aclSettings: AclSettings;
  stay: Stay | undefined;

  constructor(link: LinkId, identities: readonly Id[], config: AclSettings & { readonly skipAcl: boolean }) {
    this.link = link;
    this.identities = identities;
    this.aclSettings = config;
    this.isSuperuser = config.skipAcl || identities.some(({ scheme }) => scheme === 'super');
  }
}
