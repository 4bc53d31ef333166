/**
 * The znodes of `shards`. They are a stored format, and so are {@link fingerprintOf} and `plan.ts`: instances that
 * compute different plans would leave keys to each other.
 *
 *     <path>                  {"shards":1}; a write to it tells all instances to plan now
 *       members/<member>      ephemeral, one for each instance; its data is the instance's key list
 *       claims/<report>       ephemeral, one for each instance: its lock report, the keys in whose lines it stands
 *       keys/<key>            a container, with the znodes of a write lock; they store the instance's id
 *
 *     member   = uuid "_" session "_" list "_" id    ; the session in hex; id and key as in `znode-names.ts`
 *     report   = uuid "_" session "_" list "_" roster "-" ( "idle" / "asking" / "draining" )
 *     list     = count "-" 12HEX                     ; equal for equal key lists, so each is read only once
 *     key-list = *fingerprint                        ; 6 bytes each, big-endian, ascending, none twice
 *
 * A member's znode never changes, nor does a report. An instance replaces them in one transaction each. Instances of 0.2.0
 * neither store nor read reports.
 */
import { joinPath, type SessionId } from 'zookeeper-client-ts';
import { hasMarkedUuid } from '../children/marked-uuid.ts';
import { fromZnodeName, toZnodeName } from '../children/znode-names.ts';

export const LAYOUT_VERSION = 1;
/** The data of `<path>`. */
export const HEAD = JSON.stringify({ shards: LAYOUT_VERSION });

const FINGERPRINT_BYTES = 6;
/** Their list takes 600 kB, and a znode has room for 1 MB. */
export const KEYS_MAX = 100_000;

export const membersPathOf = (path: string): string => joinPath(path, 'members');
export const reportsPathOf = (path: string): string => joinPath(path, 'claims');
export const keysPathOf = (path: string): string => joinPath(path, 'keys');
export const lockPathOf = (path: string, key: string): string => joinPath(keysPathOf(path), toZnodeName(key));

/** The layout's version in the data of `<path>`. Undefined if that is something else. */
export function versionOf(head: Buffer): number | undefined {
  const digits = /^\{"shards":([1-9]\d{0,8})[,}]/.exec(head.toString('latin1', 0, 32))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** What the name of an instance's znode says. */
export interface Member {
  /** Drawn by each call of `shards`, and kept over sessions. The plan depends on it. */
  readonly uuid: string;
  /** The {@link KeyList.name} of its keys. */
  readonly list: string;
  /** The program's name for the instance. */
  readonly id: string;
}

export const toMemberName = ({ uuid, list, id }: Member, sessionId: SessionId): string =>
  `${uuid}_${BigInt.asUintN(64, sessionId).toString(16)}_${list}_${toZnodeName(id)}`;

/** Undefined if no instance has such a znode. */
export function fromMemberName(name: string): Member | undefined {
  const [, uuid, list, escapedId] = /^([0-9a-f-]{36})_[0-9a-f]{1,16}_(\d{1,9}-[0-9a-f]{12})_(.+)$/s.exec(name) ?? [];
  const id = escapedId === undefined ? undefined : fromZnodeName(escapedId);
  return uuid === undefined || list === undefined || id === undefined ? undefined : { uuid, list, id };
}

/** A member asks for even shares by marking its UUID. */
export const wantsEven = ({ uuid }: Pick<Member, 'uuid'>): boolean => hasMarkedUuid(uuid);

/** What an instance says of its locks. */
export interface LockReport {
  readonly keys: KeyList;
  /** The {@link toRosterName} of its plan. It shows that the instance was alive after those members had joined. */
  readonly roster: string;
  /** `idle`: it asks for no lock. The others may stand in more lines than `keys` says yet. `draining` takes no more keys. */
  readonly state: 'idle' | 'asking' | 'draining';
}

export const toRosterName = (members: readonly Member[]): string =>
  fingerprintOf(members.map(({ uuid }) => uuid).join()).toString(16);

/** A report's name has this where a member's has its id. */
export const toReportLabel = ({ roster, state }: LockReport): string => `${roster}-${state}`;

export function fromReportLabel(label: string): Omit<LockReport, 'keys'> {
  const [roster = '', state] = label.split('-');
  return { roster, state: state === 'idle' || state === 'draining' ? state : 'asking' };
}

/** The keys that an instance knows or reports. Keys with equal fingerprints count as one, and go to the same instance. */
export interface KeyList {
  readonly name: string;
  /** Ascending, none twice. */
  readonly fingerprints: Float64Array;
  readonly data: Buffer;
}

/** @param name that of a key list */
export const bytesOfList = (name: string): number => Number.parseInt(name, 10) * FINGERPRINT_BYTES;

export function toKeyList(given: Iterable<number>): KeyList {
  const fingerprints = Float64Array.from(given)
    .sort()
    .filter((each, index, all) => each !== all[index - 1]);
  const data = Buffer.alloc(fingerprints.length * FINGERPRINT_BYTES);
  for (const [index, each] of fingerprints.entries())
    data.writeUIntBE(each, index * FINGERPRINT_BYTES, FINGERPRINT_BYTES);
  const digest = fingerprintOf(data.toString('latin1'));
  return { name: `${fingerprints.length}-${digest.toString(16).padStart(12, '0')}`, fingerprints, data };
}

export function hasKey(list: KeyList | undefined, key: number): boolean {
  const keys = list?.fingerprints ?? [];
  let low = 0;
  for (let high = keys.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] ?? 0) < key) low = middle + 1;
    else high = middle;
  }
  return keys[low] === key;
}

/** Reads the data of a member's znode. It is intact if the result has the name that the znode's name says. */
export function readKeyList(data: Buffer): KeyList {
  const length = Math.floor(data.length / FINGERPRINT_BYTES);
  return toKeyList(Array.from({ length }, (_, index) => data.readUIntBE(index * FINGERPRINT_BYTES, FINGERPRINT_BYTES)));
}

/** A hash of 48 bits over the UTF-16 units of a text. */
export function fingerprintOf(text: string): number {
  let high = 0x9e37_79b9;
  let low = 0x7f4a_7c15;
  for (let index = 0; index < text.length; index++) {
    low = mix(low ^ text.charCodeAt(index));
    high = mix(high + low);
  }
  return (high >>> 16) * 2 ** 32 + mix(low ^ high);
}

/** The finalizer of MurmurHash3: each of the 32 bits that go in changes about half of those that come out. */
export function mix(value: number): number {
  let bits = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2_ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
