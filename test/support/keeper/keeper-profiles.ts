/** The versions of ClickHouse Keeper that the relay imitates, each with its default settings. From Keeper's source. */
import { OpCode } from 'zookeeper-protocol-ts';

export interface KeeperProfile {
  /** The data of the children of `/keeper`, by name. */
  readonly systemZnodes: Readonly<Record<string, Buffer>>;
  /** It hangs up at any other operation, also inside a multi. */
  readonly operations: ReadonlySet<number>;
}

const OF_EVERY_KEEPER = [
  OpCode.create,
  OpCode.delete,
  OpCode.exists,
  OpCode.getData,
  OpCode.setData,
  OpCode.getACL,
  OpCode.setACL,
  OpCode.getChildren,
  OpCode.getChildren2,
  OpCode.sync,
  OpCode.ping,
  OpCode.check,
  OpCode.multi,
  OpCode.auth,
  OpCode.closeSession,
];

/** The feature flag `persistent_watches` enables all of these. */
const OF_WATCHES = [OpCode.addWatch, OpCode.checkWatches, OpCode.removeWatches, OpCode.setWatches, OpCode.setWatches2];

export const KEEPER_PROFILES = {
  /** The first one with `/keeper/api_version`. */
  oldest: {
    systemZnodes: { api_version: Buffer.from('1') },
    operations: new Set(OF_EVERY_KEEPER),
  },
  /**
   * That of 2026. Flag 0 is the highest bit of the first byte. Flags 8 (`create2`) and 12 (`createTTL`) are off unless an
   * operator enables them. We assume the same of containers.
   */
  newest: {
    systemZnodes: { api_version: Buffer.from('2'), feature_flags: Buffer.from([0b1111_1111, 0b0111_0000]) },
    operations: new Set([...OF_EVERY_KEEPER, ...OF_WATCHES, OpCode.multiRead, OpCode.reconfig]),
  },
} as const satisfies Record<string, KeeperProfile>;
