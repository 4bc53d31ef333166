import { type Epoch, type ServerId, toEpoch, toServerId, toZxid, type Zxid } from 'zookeeper-protocol-ts';
import type { Random } from './ports.ts';

/**
 * What tells one ensemble from another that uses the same addresses.
 *
 * - `proposed`: a leader has chosen it, and the next one may choose another. It keeps nobody out.
 * - `recovered`: a recovery has made it, on one member whose data is the whole history.
 * - `confirmed`: a quorum has stored it.
 */
export interface EnsembleId {
  readonly value: string;
  readonly state: (typeof STATES)[number];
  /** When it was chosen. */
  readonly epoch: Epoch;
  /** The ids of the histories that a restore has replaced with this one. Their members may join. */
  readonly replaces: readonly string[];
}

const STATES = ['proposed', 'recovered', 'confirmed'] as const;

/** `served`: it has had a leader since its start. `serving`: it has one, or needs no other member to be one. */
export type Standing = (typeof STANDINGS)[number];
const STANDINGS = ['new', 'served', 'serving'] as const;

/** What a member says about itself in its votes, and in its first packet to a leader or learner. */
export interface Introduction {
  readonly server: ServerId;
  /** Random for each start. It tells two servers of one number apart. */
  readonly run: string;
  readonly standing: Standing;
  readonly ensemble: EnsembleId | undefined;
  /** It has served beside other voters, so one that is empty now may have confirmed writes which it lacks. */
  readonly isShared: boolean;
  /** It has given up its tree. */
  readonly needsSnapshot: boolean;
  /** Only between leader and learner. Who sends none gets no verdict. */
  readonly tree?: TreeClaim | undefined;
}

/** What a leader must know of a follower's tree before it changes anything there. */
export interface TreeClaim {
  /** New whenever the tree is read from files. */
  readonly name: string;
  /** The name of a leader's tree whose digest it did not have. */
  readonly disputes: string | undefined;
  /** Undefined if its history ends with a snapshot. */
  readonly last: LastTxn | undefined;
}

/** Histories that have parted use the same zxids for other transactions. See `fingerprintOf`. */
export interface LastTxn {
  readonly zxid: Zxid;
  readonly fingerprint: number;
}

/** The one advice that gives up a member's data. While the others serve without it, they have every acknowledged write. */
export const HOW_TO_REJOIN =
  'stop this server, and check that the other members serve. Then keep a copy of its data, empty its data folders except for myid, and start it';

/** A random name for an ensemble or a run. */
export const newName = (random: Pick<Random, 'bytes'>): string => Buffer.from(random.bytes(8)).toString('hex');

/** A recovery keeps the first half of the name. So the former members know their successor. */
const KEPT_DIGITS = 8;
/** A backup doesn't name its ensemble, so its recovery in an empty folder may succeed any. */
const UNKNOWN_FORMER = '0'.repeat(KEPT_DIGITS);

export const successorName = (former: EnsembleId | undefined, random: Pick<Random, 'bytes'>): string =>
  (former?.value.slice(0, KEPT_DIGITS) ?? UNKNOWN_FORMER).padEnd(2 * KEPT_DIGITS, newName(random));

export function succeeds(later: EnsembleId | undefined, former: EnsembleId | undefined): boolean {
  if (later === undefined || former === undefined || later.value === former.value) return false;
  const kept = later.value.slice(0, KEPT_DIGITS);
  return later.epoch > former.epoch && (kept === UNKNOWN_FORMER || former.value.startsWith(kept));
}

export const isFirm = (id: EnsembleId | undefined): boolean => id !== undefined && id.state !== 'proposed';

export const replaces = (later: EnsembleId | undefined, former: EnsembleId | undefined): boolean =>
  former !== undefined && later?.replaces.includes(former.value) === true;

/** Members that were each recovered by themselves are no strangers: the latest recovery wins their election. */
export function areStrangers(one: EnsembleId | undefined, other: EnsembleId | undefined): boolean {
  if (!isFirm(one) || !isFirm(other) || one?.value === other?.value) return false;
  return !replaces(one, other) && !replaces(other, one) && [one, other].some((id) => id?.state === 'confirmed');
}

/** Whether a member that has `own` takes `other` from a member with the same history. */
export function outranks(other: EnsembleId | undefined, own: EnsembleId | undefined): boolean {
  if (other === undefined || own === undefined) return other !== undefined;
  if (isFirm(other) !== isFirm(own)) return isFirm(other);
  if (other.epoch !== own.epoch) return other.epoch > own.epoch;
  return other.state === 'confirmed' && own.state !== 'confirmed';
}

/** Reads words of the form `key=value`. Readers skip the keys that they don't know. */
export const fieldsIn = (text: string): ReadonlyMap<string, string> =>
  new Map([...text.matchAll(/(\w+)=(\S*)/g)].map(([, key = '', value = '']) => [key, value]));

export const formatId = (id: EnsembleId | undefined): string =>
  id === undefined ? '' : [id.value, id.state, id.epoch, ...id.replaces].join(',');

/** @returns undefined for a text that is no id */
export function parseId(text = ''): EnsembleId | undefined {
  const [value = '', name, epoch = '', ...replaced] = text.split(',');
  const state = STATES.find((each) => each === name);
  if (state === undefined || !/^\d{1,10}$/.test(epoch) || ![value, ...replaced].every(isName)) return undefined;
  return { value, state, epoch: toEpoch(Number(epoch)), replaces: replaced };
}

/** For a member that does not say. A confirmed id may be that of one voter, but to wait for it loses nothing. */
export const seemsShared = (id: EnsembleId | undefined): boolean => id?.state === 'confirmed';

export function formatIntroduction(introduction: Introduction): string {
  const { server, run, standing, ensemble, isShared, needsSnapshot, tree } = introduction;
  return (
    `server=${server} run=${run} standing=${standing} ensemble=${formatId(ensemble)} shared=${isShared} needsSnapshot=${needsSnapshot}` +
    (tree === undefined ? '' : ` tree=${[tree.name, tree.disputes, tree.last?.zxid, tree.last?.fingerprint]}`)
  );
}

function parseClaim(text = ''): TreeClaim | undefined {
  const [, name, disputes, zxid, fingerprint] =
    /^([\w.]{1,40}),([\w.]{1,40})?,(?:(\d{1,19}),(-?\d{1,16}))?/.exec(text) ?? [];
  if (name === undefined) return undefined;
  return {
    name,
    disputes,
    last: zxid === undefined ? undefined : { zxid: toZxid(BigInt(zxid)), fingerprint: Number(fingerprint) },
  };
}

/** @returns undefined for the texts of Apache ZooKeeper */
export function parseIntroduction(text: string): Introduction | undefined {
  const fields = fieldsIn(text);
  const [server = '', run = ''] = [fields.get('server'), fields.get('run')];
  const standing = STANDINGS.find((each) => each === fields.get('standing'));
  if (standing === undefined || !/^-?\d{1,16}$/.test(server) || !isName(run)) return undefined;
  const needsSnapshot = fields.get('needsSnapshot') === 'true';
  const ensemble = parseId(fields.get('ensemble'));
  return {
    server: toServerId(Number(server)),
    run,
    standing,
    ensemble,
    isShared: fields.has('shared') ? fields.get('shared') === 'true' : seemsShared(ensemble),
    needsSnapshot,
    tree: parseClaim(fields.get('tree')),
  };
}

const isName = (text: string): boolean => /^[0-9a-f]{16}$/.test(text);
