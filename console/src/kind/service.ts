import { joinPath, nameOf } from 'zookeeper-client-ts';
import type { Kind } from '../site/kind.ts';
import { membersOf, shortLabel } from '../site/site.ts';
import { counted } from '../wording.ts';

export const service: Kind = {
  name: 'service',
  recognize(site) {
    const { path, lookUp, before } = site;
    const { children } = site.znode;
    const [first] = children;
    if (before?.kind !== 'service' && !(first && instanceIn(lookUp(joinPath(path, first))?.data))) return undefined;
    const members = membersOf(site, path, children, 'active').map((member) => ({
      ...member,
      label: nameOf(member.path),
      ...instanceIn(lookUp(member.path)?.data),
    }));
    return { variant: 'Service discovery', active: children.length, waiting: 0, members };
  },
  hasOnlyMembers: true,
  headlineOf: ({ active }) => `The service has ${counted(active, 'instance')}`,
  stateOf: ({ active }) => `this service has ${counted(active, 'instance')}`,
  lossOf: (member) => member && `Clients no longer find ${member.label}.`,
};

/** Curator's JSON of a service instance. */
function instanceIn(data: Buffer | undefined): { label: string; note: string | undefined } | undefined {
  if (!data?.includes('"registrationTimeUTC"')) return undefined;
  try {
    const { id, address, port, sslPort, enabled } = JSON.parse(data.toString());
    const label = [address, port ?? sslPort].filter(Boolean).join(':') || String(id);
    return { label: shortLabel(label), note: enabled === false ? 'disabled' : undefined };
  } catch {
    return undefined;
  }
}
