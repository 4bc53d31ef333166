/**
 * What recipes publish through `node:diagnostics_channel`, for metrics and traces. No message is built for a channel
 * without subscribers. Subscribers run synchronously, and must not call the client or a recipe.
 *
 *     zookeeper:ownership               a lock or a leadership was won, lost or released
 *     zookeeper:acquire:{start,end}     the wait for a lock or a leadership
 *     zookeeper:queue-item:{start,end}  a consumer's work on one item
 *     zookeeper:queue-depth             how many items a queue has
 *     zookeeper:shards                  the keys of an instance of `shards` have changed, or a key's work has ended
 */
// The whole module: in a Node that lacks one of the names, the entry point's check must come first.
import diagnostics from 'node:diagnostics_channel';
import type { SessionId, Zxid } from 'zookeeper-client-ts';
import { publisher } from 'zookeeper-client-ts/internal';

/** The recipe that a message is about. */
interface RecipeMessage {
  /** Its class: `InterProcessMutex`, `LeaderLatch`, `DistributedQueue`. */
  readonly recipe: string;
  /** Its path as the program gave it, without the namespace. */
  readonly path: string;
}

/** A recipe that grants something. A lease of a semaphore counts as a lock. */
export interface GrantingRecipe extends RecipeMessage {
  readonly kind: 'lock' | 'leadership';
  /** The participant's id. Empty if it has none. */
  readonly id: string;
}

/**
 * The message of `zookeeper:ownership`. Each `won` is followed by one `lost` or one `released` with the same `znode`.
 */
export interface OwnershipMessage extends GrantingRecipe {
  readonly event: 'won' | 'lost' | 'released';
  readonly znode: string;
  readonly sessionId: SessionId;
  readonly token: Zxid;
  /** For `won` how long it was waited for; otherwise how long it was held. */
  readonly durationMs: number;
  /** The `OwnershipLostReason`. Undefined for `won`. */
  readonly reason: string | undefined;
}

/** Work that takes time. The channels `start` and `end` receive the same object. */
export interface SpanMessage extends RecipeMessage {
  /** Why the work failed. Set before `end`. */
  error?: unknown;
  /**
   * A subscriber of `start` may set this to run the work in a context, such as its active span. It must call `work`
   * once.
   */
  runInContext?: <T>(work: () => T) => T;
}

/** The message of `zookeeper:acquire:start` and `:end`. */
export interface AcquireMessage extends GrantingRecipe, SpanMessage {
  /**
   * Set before `end`. `busy`: `tryAcquire` got nothing. `cancelled`: the caller's signal fired, or something was
   * closed.
   */
  outcome?: 'granted' | 'busy' | 'timeout' | 'cancelled' | 'failed';
}

/** The message of `zookeeper:queue-item:start` and `:end`. */
export interface QueueItemMessage extends SpanMessage {
  /** The name of the item's znode. */
  readonly item: string;
  /** The producer's trace headers, such as `traceparent`, if the serializer carries them. */
  readonly trace: Readonly<Record<string, string>> | undefined;
}

/** The message of `zookeeper:queue-depth`. It is published every 5 s, and less often for long queues. */
export interface QueueDepthMessage extends RecipeMessage {
  /** How many items this process last knew the queue to have. Undefined when it stops following the queue. */
  readonly depth: number | undefined;
  /** When the oldest waiting item was stored, by the servers' clock. Undefined if none waits. */
  readonly oldestAt?: Date | undefined;
  /** How many jobs are in these states. Only a `JobQueue` has them. */
  readonly jobs?: { readonly failed: number; readonly delayed: number; readonly dependent: number } | undefined;
}

/** The message of `zookeeper:shards`. */
export interface ShardsMessage extends RecipeMessage {
  /** The same in all messages of one call of `shards`. */
  readonly instance: symbol;
  /**
   * `changed`: a count may have. `closed` is the last message. The others say how the work for `key` has ended: it was
   * `stopped` on purpose, `lost` its lock, `failed` with an error, or `returned` before its signal.
   */
  readonly event: 'changed' | 'stopped' | 'lost' | 'failed' | 'returned' | 'closed';
  readonly key: string | undefined;
  /** How many keys the instance should own. */
  readonly assigned: number;
  /** How many it owns. */
  readonly owned: number;
}

/** Work whose start was published. */
export interface Span<Message> {
  /** Runs the work in the context that a subscriber has asked for. */
  run<T>(work: () => T): T;
  /** Adds `result` to the message and publishes the end. Later calls do nothing. */
  end(result?: Partial<Message>): void;
}

/** The function that it returns publishes the start of some work. That returns undefined if nobody subscribes. */
function spanStarter<Message extends SpanMessage>(
  name: string,
): (toMessage: () => Message) => Span<Message> | undefined {
  const starts = diagnostics.channel(`${name}:start`);
  const ends = diagnostics.channel(`${name}:end`);
  return (toMessage) => {
    if (!starts.hasSubscribers && !ends.hasSubscribers) return undefined;
    const message = toMessage();
    let hasEnded = false;
    starts.publish(message);
    return {
      run: (work) => (message.runInContext === undefined ? work() : message.runInContext(work)),
      end: (result) => {
        if (hasEnded) return;
        hasEnded = true;
        ends.publish(Object.assign(message, result));
      },
    };
  };
}

export const publishOwnership = publisher<OwnershipMessage>('zookeeper:ownership');
export const publishQueueDepth = /* @__PURE__ */ publisher<QueueDepthMessage>('zookeeper:queue-depth');
export const publishShards = /* @__PURE__ */ publisher<ShardsMessage>('zookeeper:shards');
export const isQueueDepthWanted = (): boolean => diagnostics.hasSubscribers('zookeeper:queue-depth');
export const startAcquire = spanStarter<AcquireMessage>('zookeeper:acquire');
export const startQueueItem = /* @__PURE__ */ spanStarter<QueueItemMessage>('zookeeper:queue-item');
