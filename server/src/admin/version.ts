import { OWN_VERSION } from 'zookeeper-protocol-ts/internal';

/** The Apache ZooKeeper version that this server emulates, followed by its own. Tools parse the first number. */
export const VERSION = `3.8.0-curator-ts-${OWN_VERSION}`;

/** The version in the format of `srvr`, `envi` and `mntr`. */
export const FULL_VERSION = `${VERSION}, built on 2026-11-23 00:00 UTC`;
