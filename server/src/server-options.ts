import type { ServerMetrics } from './admin/metrics.ts';
import type { ServerConfigOptions } from './config/config.ts';
import type { Clock, Disk, Hash, Machine, Network, Random, RunLog } from './ports.ts';
import type { Gzip } from './storage/snapshot-format.ts';

export interface ServerOptions {
  /** Omitted settings take their defaults. */
  readonly config: ServerConfigOptions;
  readonly clock: Clock;
  readonly network: Network;
  /** The folder of the transaction log, `version-2` below `dataLogDir`. */
  readonly logDisk: Disk;
  /** The folder of the snapshots, `version-2` below `dataDir`. Default: that of the log. */
  readonly snapshotDisk?: Disk;
  /**
   * `dataDir` itself. It holds the session secret and a note that a log exists, which reveals an unmounted log disk.
   * Default: the secret is stored with the snapshots, and there is no note.
   */
  readonly noteDisk?: Disk;
  /** The folder of `config.configFile`. Default: member lists are stored with the snapshots. */
  readonly configDisk?: Disk;
  /** Required to read or write gzip-compressed snapshots. */
  readonly gzip?: Gzip;
  readonly random: Random;
  readonly hash: Hash;
  readonly runLog: RunLog;
  /** For tests: an epoch ends with the transaction of this number. Default: 2^32 - 2. */
  readonly counterMax?: number;
  /** Supplies the machine details that admin commands report. Default: none. */
  readonly machine?: Machine;
  /** Continues the metrics of an earlier server. Default: new ones. */
  readonly metrics?: ServerMetrics;
  /** Called once if the server stops because it can't write its log or an invariant is broken. */
  readonly onFailure: (error: Error) => void;
  /** @internal For a server that ends with its process, without `close`. See `TxnLogOptions`. */
  readonly marksEachSync?: boolean;
  /** @internal Makes the server watch its folders. If they are gone, it calls this once, in place of `onFailure`. */
  readonly onStranded?: (reason: string) => void;
  /** @internal Ends that reason, with what works for this kind of server. Default: no advice. */
  readonly strandedAdvice?: string;
}
