import type { Ports } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';

/** Ports that report the size of each watch event: the frames with xid -1. No channel reports them. */
export function portsCountingEvents(onEvent: (bytes: number) => void): Ports {
  const ports = systemPorts();
  const connect: Ports['transport']['connect'] = (address, handler) => {
    let rest = Buffer.alloc(0);
    return ports.transport.connect(address, {
      onOpen: () => handler.onOpen(),
      onClose: (error) => handler.onClose(error),
      onBytes: (bytes) => {
        rest = Buffer.concat([rest, bytes]);
        while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
          if (rest.readInt32BE(4) === -1) onEvent(rest.readInt32BE(0));
          rest = rest.subarray(4 + rest.readInt32BE(0));
        }
        handler.onBytes(bytes);
      },
    });
  };
  return { ...ports, transport: { connect } };
}
