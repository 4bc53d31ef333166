/**
 * The events that a test can observe in a world: log lines, disk operations and network writes. An observer must not
 * change the world synchronously, because the process is still handling its event.
 */
import type { DiskOperation } from './disk.ts';

export type Observation =
  | { readonly kind: 'log'; readonly process: string; readonly line: string }
  /** An operation begins. */
  | { readonly kind: 'disk'; readonly machine: string; readonly operation: DiskOperation; readonly file: string }
  | {
      readonly kind: 'written';
      readonly from: string;
      readonly to: string;
      /** The listening port of the connection. */
      readonly port: number;
      /** The unique name of the stream end that was written to. */
      readonly stream: string;
      readonly bytes: Uint8Array;
    };

export type Observe = (observation: Observation) => void;
