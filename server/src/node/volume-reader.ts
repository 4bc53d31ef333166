import { statfs } from 'node:fs/promises';
import type { VolumeFigures } from '../admin/prometheus.ts';
import type { ServerConfig } from '../config/config.ts';
import type { Millis, Space } from '../ports.ts';
import { versionFolder } from './data-folders.ts';
import { toSpace } from './file-disk.ts';
import { lastBackupIn } from './health/backup-note.ts';
import { clearTimeout, setTimeout } from './time/real-timers.ts';

const PATIENCE_MS: Millis = 250;

/**
 * Reads what the metrics show of the volumes, without blocking the event loop. While a volume hangs, the metrics have
 * its last figures. Only one call waits for it, because the log's syncs need the other threads of the pool.
 */
export class VolumeReader {
  readonly #config: Pick<ServerConfig, 'dataDir' | 'dataLogDir'>;
  #figures: VolumeFigures = {};
  /** Resolves when the running read has ended, or has taken too long. */
  #reading: Promise<void> | undefined;

  constructor(config: Pick<ServerConfig, 'dataDir' | 'dataLogDir'>) {
    this.#config = config;
    // The first request may find the pool busy with the program's own work.
    void this.read();
  }

  async read(): Promise<VolumeFigures> {
    this.#reading ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, PATIENCE_MS).unref();
      void this.#refresh().then(() => {
        this.#reading = undefined;
        clearTimeout(timer);
        resolve();
      });
    });
    await this.#reading;
    return this.#figures;
  }

  async #refresh(): Promise<void> {
    const { dataDir, dataLogDir } = this.#config;
    this.#figures = { ...this.#figures, dataLogDir: await spaceIn(dataLogDir) };
    this.#figures = { ...this.#figures, dataDir: await spaceIn(dataDir), lastBackupMs: await lastBackupIn(dataDir) };
  }
}

/** The subfolder may be a volume of its own. */
const spaceIn = (folder: string): Promise<Space | undefined> =>
  statfs(versionFolder(folder)).then(toSpace, () => undefined);
