/** Imitates ZooKeeper 3.5 in front of a later server, Apache's or ours. No package has the real one. */
import { FrameReader, JuteWriter, OpCode, opCodeName } from 'zookeeper-protocol-ts';
import { LEASES_PATH, OFFERS_PATH } from 'zookeeper-protocol-ts/internal';
import { type Rewriter, TcpProxy } from './tcp-proxy.fixture.ts';

/** Every server answers it with UNIMPLEMENTED and hangs up, as 3.5 does at an operation of a later version. */
const UNKNOWN_OPERATION = 199;
const LATER: readonly number[] = [
  OpCode.multiRead,
  OpCode.getEphemerals,
  OpCode.getAllChildrenNumber,
  OpCode.setWatches2,
  OpCode.addWatch,
  OpCode.whoAmI,
];

/**
 * Changes a request in place, so that the server treats it as 3.5 would.
 * @param request without its length
 * @returns the name of its operation, if 3.5 lacks that
 */
export function makeOld(request: Buffer): string | undefined {
  const type = request.readInt32BE(4);
  // Our server would show what it is.
  if (type === OpCode.exists && [LEASES_PATH, OFFERS_PATH].some((path) => request.includes(path)))
    request.write('x', request.length - 2);
  if (!LATER.includes(type)) return undefined;
  request.writeInt32BE(UNKNOWN_OPERATION, 4);
  return opCodeName(type);
}

export interface OldRelays extends AsyncDisposable {
  readonly connectString: string;
  /** For each server, the operations that it has refused. */
  readonly refused: readonly (readonly string[])[];
}

/** Starts one relay for each address of the connect string. They are ports of the loopback. */
export async function startOldRelays(connectString: string): Promise<OldRelays> {
  const servers = connectString.split(',').map((address) => ({ port: Number(address.split(':').at(-1)), refused: [] }));
  const proxies = await Promise.all(
    servers.map(({ port, refused }) => TcpProxy.start(port, () => newRewriter(refused))),
  );
  return {
    connectString: proxies.map((proxy) => proxy.connectString).join(),
    refused: servers.map(({ refused }) => refused),
    [Symbol.asyncDispose]: async () => void (await Promise.all(proxies.map((proxy) => proxy.close()))),
  };
}

function newRewriter(refused: string[]): Rewriter {
  const frames = new FrameReader({ frameBytesMax: 2 ** 30 });
  let isHandshake = true;
  return {
    rewrite(direction, bytes) {
      if (direction === 'reply') return { bytes, hangsUp: false };
      // The server behind would name its own version.
      if (isHandshake && Buffer.from(bytes).toString() === 'srvr') return { bytes: Buffer.alloc(0), hangsUp: true };
      const out = new JuteWriter();
      frames.push(bytes);
      for (let frame = frames.next(); frame !== undefined; frame = frames.next()) {
        const lacking = isHandshake ? undefined : makeOld(frame);
        if (lacking !== undefined) refused.push(lacking);
        isHandshake = false;
        out.writeBuffer(frame);
      }
      return { bytes: out.take(), hangsUp: false };
    },
  };
}
