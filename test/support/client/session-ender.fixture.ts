import { KeeperState, type Ports, ZooKeeper } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';

/**
 * Ends sessions on any server from a second connection, behind their clients' backs. The server closes the first
 * connection when the second one joins, and its client dials again at once. It could take the session back before the
 * end. So clients with these `ports` send no handshake meanwhile.
 */
export class SessionEnder {
  #ending: Promise<void> | undefined;

  readonly ports: Ports = {
    ...systemPorts(),
    transport: {
      connect: (address, handler) =>
        systemPorts().transport.connect(address, {
          onOpen: () =>
            this.#ending === undefined ? handler.onOpen() : void this.#ending.then(() => handler.onOpen()),
          onBytes: (bytes) => handler.onBytes(bytes),
          onClose: (error) => handler.onClose(error),
        }),
    },
  };

  end(connectString: string, { sessionId: id, sessionPassword: password }: ZooKeeper): Promise<void> {
    const twin = new ZooKeeper({ connectString, session: { id, password } });
    return this.holdBackUntil(
      new Promise((resolve) => {
        twin.on('session', (state) => state === KeeperState.SyncConnected && resolve(twin.close()));
      }),
    );
  }

  /** For a test that ends the session by itself. */
  async holdBackUntil(ending: Promise<void>): Promise<void> {
    this.#ending = ending.catch(() => undefined);
    await ending.finally(() => {
      this.#ending = undefined;
    });
  }
}
