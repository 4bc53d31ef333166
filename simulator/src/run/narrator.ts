/** Adds what the client and the recipes publish to the story: connection states, locks and leaderships. */
import diagnostics from 'node:diagnostics_channel';
import type { ConnectionStateMessage } from 'zookeeper-client-ts';
import type { OwnershipMessage } from 'zookeeper-recipes-ts';
import { currentGuest } from '../guest/guest.ts';
import type { Scene } from './scene.ts';

/** @returns what stops it */
export function narrate(scene: Scene): () => void {
  const follow = <Message>(channel: string, toText: (message: Message) => string | undefined) => {
    const listener = (message: unknown) => {
      const guest = currentGuest();
      if (guest === undefined || guest.isDead) return;
      const text = toText(message as Message); // each channel has one type of message
      if (text !== undefined) scene.tell(guest.name, 'life', text);
    };
    diagnostics.subscribe(channel, listener);
    return () => diagnostics.unsubscribe(channel, listener);
  };
  const stops = [
    follow<ConnectionStateMessage>('zookeeper:connection-state', ({ state }) =>
      state === 'CONNECTED' ? undefined : `its connection is ${state}`,
    ),
    follow<OwnershipMessage>('zookeeper:ownership', ({ event, kind, path, reason }) =>
      event === 'lost' ? `lost the ${kind} ${path} (${reason})` : `${event} the ${kind} ${path}`,
    ),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}
