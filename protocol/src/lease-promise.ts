/**
 * What our client and our server add to the client protocol, for the error policy `lease`. Other clients and servers
 * see only valid requests. `docs/internals/decisions/0013-an-ownership-outlasts-its-connection.md` has the reasons.
 */

/**
 * A client asks for the promise with `exists` on this path, without a watch. There is no such znode. Our server sends
 * the event NodeCreated before its reply if all members keep leases, and then one event at each change.
 */
export const LEASES_PATH = '/zookeeper/leases';

/** The last byte of a connect request from a client that relies on the promise. Other servers don't read that far. */
export const IN_GRACE = 0x5e;

/** The `protocolVersion` of a refusal to such a client: the server has lost what the client has seen. */
export const HISTORY_LOST = 0x5e;

/**
 * The error code of a ping's reply that nobody has asked for. A standalone server sends it last, to the clients that have asked
 * for the promise. It says that no request without a reply was applied, so they can all be sent again.
 */
export const NOTHING_MORE_APPLIED = -0x5e;
