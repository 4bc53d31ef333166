/** The way out when a process is told to stop. What it doesn't close, others wait for until the session times out. */

/** Ctrl-C, and what service managers and terminals send. */
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Closes them when the process is told to stop, the last one first; then the process ends by that signal, unless the program listens to it
 * as well. A second signal ends it at once. Returns what stops that.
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
