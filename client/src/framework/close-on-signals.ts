/** Closes resources on a stop signal. Without this, other clients wait until the session times out. */

/** Ctrl-C, and what service managers and terminals send. */
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Closes the resources in reverse order on SIGINT, SIGTERM or SIGHUP. The signal then ends the process, unless the
 * program listens to it too. A second signal ends it at once. Returns a function that removes the handlers.
 *
 *     const client = await connect('zk1:2181');
 *     closeOnSignals(client);
 */
export function closeOnSignals(...resources: readonly { close(): unknown }[]): () => void {
  const stop = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
  const onSignal = async (signal: NodeJS.Signals): Promise<void> => {
    stop();
    for (const resource of resources.toReversed()) {
      try {
        await resource.close();
      } catch (error) {
        // The others are closed all the same.
        console.error(error);
      }
    }
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  return stop;
}
