const words = (text: string): string[] => text.split(/\s+/);

/**
 * The differences that the comparison finds and that we accept, under the last release that has the old type. Each is one line of
 * its report, without the package. A feature is no reason for an entry.
 */
export const CORRECTED_TYPES: Readonly<Record<string, readonly string[]>> = {
  bbaebbe1: [
    // No entry point exports the symbol, and among the keys it broke programs of 0.4.0.
    'ZooKeeperServerOptions.[RESCUER]: is gone',
  ],
  fe3923a: [
    // The type promised a version that no later release can have.
    'VERSION: was "0.1.0", is string',
    // A subclass with a name of its own did not compile.
    'UnrecoverableError.name: was "UnrecoverableError", is string',
  ],
  b727a63: [
    // The types said that every name is an event, so a misspelt one compiled.
    ...words(`EventSource CuratorCache NodeCache PathChildrenCache PersistentWatcher TreeCache ServiceCache
      LeaderLatch LeaderSelector InterProcessMutex InterProcessSemaphoreV2 DistributedDelayQueue
      SharedCount SharedValue GroupMember PersistentNode PersistentTtlNode`).map(
      (name) => `${name}.on(name): no longer accepts Name`,
    ),
    ...words(`CuratorCache NodeCache PathChildrenCache PersistentWatcher TreeCache ServiceCache Lock Queue
      SharedCount SharedValue GroupMember PersistentNode`).map((name) => `${name}Events[string]: is gone`),
    // The type did not compile without prom-client. The `Registry` that it named refuses what fe3923a accepts.
    'PromClientOptions.registry: may now be PrometheusRegistry',
  ],
};
