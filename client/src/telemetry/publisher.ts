import { channel } from 'node:diagnostics_channel';
import { withJson } from 'zookeeper-protocol-ts/internal';

/** A channel for messages of one type. The message is built only if there is a subscriber. */
export function publisher<Message extends object>(name: string): (toMessage: () => Message) => void {
  const messages = channel(name);
  return (toMessage) => {
    if (messages.hasSubscribers) messages.publish(withJson(toMessage()));
  };
}
