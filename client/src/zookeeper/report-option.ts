/** Where a session reports what the program's listeners and watchers throw. */

import { callListener, logFailure } from '../events/event-source.ts';
import type { Origin } from '../telemetry/failure-line.ts';
import type { Logger } from '../telemetry/logger.ts';
import { publishCaught } from '../telemetry/story-channels.ts';

/** The key of an option that only `CuratorFramework` sets. It replaces `onListenerError`, and also learns what has failed. */
export const REPORT: unique symbol = Symbol('report');

/** The key of another such option. It receives the warnings that a program must see. */
export const WARN: unique symbol = Symbol('warn');

export type Report = (error: unknown, origin: Origin) => void;

interface ReportOptions {
  readonly logger?: Logger | undefined;
  readonly onListenerError?: ((error: unknown) => void) | undefined;
}

/** For a session that is used by itself. */
export function toReport({ logger, onListenerError }: ReportOptions): Report {
  if (onListenerError === undefined) return (error, origin) => logFailure(logger, error, origin);
  const hearing = { report: (error: unknown) => logFailure(logger, error, { line: 'onListenerError threw' }) };
  return (error, origin) => {
    publishCaught(error, origin);
    void callListener(hearing, onListenerError, error);
  };
}

/** Names the watcher that was called for this event. An event of the connection has no path. */
export function watcherOf(event: unknown): Origin {
  const path: string | undefined = Object(event).path || undefined;
  return { line: `watcher${path === undefined ? '' : ` of ${path}`}: a listener threw`, path };
}
