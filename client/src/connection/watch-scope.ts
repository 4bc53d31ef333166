import type { Namespace } from '../operations/namespace.ts';
import type { SchemaSet } from '../schema/schema-set.ts';
import type { FrameworkConnection } from './framework-connection.ts';
import type { BoundSession } from './with-session.ts';

/** Turns stored data into what the program wrote. */
export type Decode = (path: string, stored: Buffer) => Promise<Buffer>;

/** The dependencies that the streams of one client or view share. */
export interface WatchScope {
  readonly connection: FrameworkConnection;
  readonly namespace: Namespace;
  /** What must not be watched, if anything. */
  readonly schemaSet: SchemaSet | undefined;
  /** The session that the streams are bound to by `withSession`, if any. They end with it. */
  readonly session?: Pick<BoundSession, 'retry' | 'signal'> | undefined;
  /** Decompresses stored data. */
  readonly decompress?: Decode | undefined;
  /** See `ReadPass`: {@link decompress} where the client compresses. */
  readonly decode?: Decode | undefined;
}
