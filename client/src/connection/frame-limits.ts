/** What a recipe must know of a client to keep a batch within one frame. */
import type { Acl } from 'zookeeper-protocol-ts';

export interface FrameLimits {
  readonly requestBytesMax: number;
  readonly replyBytesMax: number;
  /** What chroot and namespace add to each path. */
  readonly rootBytes: number;
  /** What a znode gets that is created without data. */
  readonly defaultDataBytes: number;
  /** What a znode gets that is created without an ACL. */
  aclOf(path: string): readonly Acl[];
  /** What a write sends for this data, if the client compresses by default. Otherwise the data itself. */
  toStored(path: string, data: Uint8Array): Uint8Array | Promise<Uint8Array>;
}
