/**
 * Decides which member a server is: by the file `myid`, by ZOO_MY_ID, or by the machine's host name, in this order.
 * Two servers with one id would vote twice, so a disagreement is never passed over.
 */
import type { ServerId } from 'zookeeper-protocol-ts';
import { addressesOf, type Ensemble, type Member } from '../ensemble.ts';
import { ConfigError } from './config.ts';
import { EnsembleLineError, serverIdOf } from './ensemble-lines.ts';

export interface IdSources {
  readonly myidFile: string;
  /** The text of that file; undefined if it is missing. */
  readonly myid: string | undefined;
  /** The value of ZOO_MY_ID. */
  readonly variable?: string | undefined;
  readonly hostName?: string | undefined;
  /** The id if nothing else gives one. */
  readonly fallback?: string | undefined;
  /** For a command that needs none of the member's own ports: without an id, any member's will do. */
  readonly takesAnyId?: boolean;
  /** Whether a disagreement stops the start. Beside a zoo.cfg, `myid` wins as in Apache ZooKeeper. */
  readonly isStrict?: boolean;
}

export interface OwnId {
  readonly id: ServerId;
  /** Where it comes from, for messages. */
  readonly place: string;
  readonly warning?: string;
}

/** @throws ConfigError */
export function ownIdIn(ensemble: Ensemble, sources: IdSources): OwnId {
  const { myidFile, myid, variable, hostName = '', fallback, isStrict = false } = sources;
  const named = [...ensemble.members].filter((member) => isOnHost(member, hostName));
  const ofHost = named.length === 1 ? named[0] : undefined;
  const given = variable
    ? idAt('ZOO_MY_ID', variable)
    : ofHost && { id: ofHost.id, place: `the host name ${hostName}` };
  if (myid === undefined) {
    const [first] = sources.takesAnyId ? ensemble.members : [];
    if (first !== undefined) return { id: first.id, place: myidFile };
    if (given !== undefined) return given;
    if (fallback !== undefined) return idAt(myidFile, fallback);
    const hosts = `${named.length === 0 ? 'no member has' : 'several members have'} the host name ${hostName}`;
    throw new ConfigError(
      `${myidFile}: ENOENT: the file is missing, and ${hosts}: write this server's id into it, or set ZOO_MY_ID`,
    );
  }
  const stored = idAt(myidFile, myid);
  if (given === undefined || given.id === stored.id) return stored;
  const problem = `${myidFile}: this folder belongs to server ${stored.id}, but ${given.place} means server ${given.id}`;
  if (!isStrict) return { ...stored, warning: `${problem}: the file counts` };
  throw new ConfigError(`${problem}: mount the folder of server ${given.id}, or set ZOO_MY_ID=${stored.id}`);
}

/** Only the first line counts. @throws ConfigError */
export function idAt(place: string, text: string): OwnId {
  try {
    return { id: serverIdOf(/^[^\r\n]*/.exec(text)?.[0].trim() ?? ''), place };
  } catch (error) {
    if (!(error instanceof EnsembleLineError)) throw error;
    throw new ConfigError(`${place}: ${error.message}`, { cause: error });
  }
}

/** Either name may lack the domain of the other: the pod `zk-0` is `zk-0.zk-headless.default.svc`. */
function isOnHost(member: Member, hostName: string): boolean {
  const own = `${hostName.toLowerCase()}.`;
  return addressesOf(member).some(({ quorumAddress }) => {
    const listed = `${quorumAddress.host.toLowerCase()}.`;
    return listed.startsWith(own) || own.startsWith(listed);
  });
}
