/**
 * Follows what the client and the recipes publish. Connection states, locks, leaderships and work go into the story,
 * and the errors that they catch to the scene.
 */
import diagnostics from 'node:diagnostics_channel';
import type { ConnectionStateMessage } from 'zookeeper-client-ts';
import { CAUGHT_CHANNEL, type CaughtMessage, WORK_CHANNEL, type WorkMessage } from 'zookeeper-client-ts/internal';
import type { OwnershipMessage, QueueItemMessage } from 'zookeeper-recipes-ts';
import { currentGuest, type Guest } from '../guest/guest.ts';
import type { Scene } from './scene.ts';
import { WorkStory } from './work-story.ts';

/** @returns what stops it */
export function narrate(scene: Scene): () => void {
  const follow = <Message>(channel: string, onMessage: (guest: Guest, message: Message) => void) => {
    const listener = (message: unknown) => {
      const guest = currentGuest();
      if (guest !== undefined && !guest.isDead) onMessage(guest, message as Message); // each channel has one type
    };
    diagnostics.subscribe(channel, listener);
    return () => diagnostics.unsubscribe(channel, listener);
  };
  const work = new WorkStory(scene);
  const onItem = (guest: Guest, { recipe, path, item, error }: QueueItemMessage, event: WorkMessage['event']) => {
    // A job's own messages say more.
    if (recipe !== 'JobQueue') work.tell(guest, { what: `the item ${item} of ${path}`, event, error });
  };
  const stops = [
    follow<ConnectionStateMessage>('zookeeper:connection-state', ({ name }, { state }) => {
      if (state !== 'CONNECTED') scene.tell(name, 'life', `its connection is ${state}`);
    }),
    follow<OwnershipMessage>('zookeeper:ownership', ({ name }, { event, kind, path, reason }) => {
      scene.tell(name, 'life', `${event} the ${kind} ${path}${event === 'lost' ? ` (${reason})` : ''}`);
    }),
    follow<WorkMessage>(WORK_CHANNEL, (guest, message) => work.tell(guest, message)),
    follow<QueueItemMessage>('zookeeper:queue-item:start', (guest, message) => onItem(guest, message, 'begins')),
    follow<QueueItemMessage>('zookeeper:queue-item:end', (guest, message) =>
      onItem(guest, message, message.error === undefined ? 'finishes' : 'fails'),
    ),
    follow<CaughtMessage>(CAUGHT_CHANNEL, (guest, { error, origin }) => {
      if (origin === undefined) return scene.onPassedOn(guest, error, guest.name);
      const recipe = [origin.recipe, origin.path].filter(Boolean).join(' ');
      const where = String(origin.line ?? (recipe || 'the client'));
      scene.onBackgroundError(guest, error, { where, kind: recipe || where });
    }),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}
