import { statfs } from 'node:fs/promises';
import type { VolumeFigures } from '../admin/prometheus.ts';
import type { ServerConfig } from '../config/config.ts';
import type { Millis, Space } from '../ports.ts';
import { toSpace } from './background-folder.ts';
import { versionFolder } from './data-folders.ts';
import { lastBackupIn } from './health/backup-note.ts';
import { inTurn } from './in-turn.ts';
import { PatientRead } from './patient-read.ts';

const PATIENCE_MS: Millis = 250;

/**
 * Reads what the metrics show of the volumes, without blocking the event loop. While a volume hangs, the metrics have
 * its last figures.
 */
export class VolumeReader {
  readonly #config: Pick<ServerConfig, 'dataDir' | 'dataLogDir'>;
  #figures: VolumeFigures = {};
  readonly #reading = new PatientRead(PATIENCE_MS);

  constructor(config: Pick<ServerConfig, 'dataDir' | 'dataLogDir'>) {
    this.#config = config;
    // The first request may find the pool busy with the program's own work.
    void this.read();
  }

  async read(): Promise<VolumeFigures> {
    await this.#reading.run(() => this.#refresh());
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
  inTurn(versionFolder(folder), () => statfs(versionFolder(folder))).then(toSpace, () => undefined);
