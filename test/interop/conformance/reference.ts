/**
 * What our server is compared with: Apache ZooKeeper of Debian, run beside ours, or what another version answered when it was recorded.
 *
 * - `CONFORMANCE_VERSION=3.9.5` names the version: its record is in `fixtures`. No Java is needed then.
 * - With `CONFORMANCE_RECORD=1` as well, that record is written anew, from the server that INTEROP_DIR runs.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gunzipSync, gzipSync } from 'node:zlib';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import type { Line } from './client.ts';

/** Of Debian's package. */
const LIVE_VERSION = '3.8.0';

const { CONFORMANCE_VERSION, CONFORMANCE_RECORD } = process.env;

export const version = CONFORMANCE_VERSION ?? LIVE_VERSION;
export const isRecording = CONFORMANCE_VERSION !== undefined && CONFORMANCE_RECORD !== undefined;
/** Whether a server runs beside ours. */
export const isLive = CONFORMANCE_VERSION === undefined || isRecording;

const file = fileURLToPath(new URL(`fixtures/${version}.json.gz`, import.meta.url));

/** @throws Error for a version that nobody has recorded */
export function whyNoReference(): string | undefined {
  if (isLive) return whyNoApacheZooKeeper();
  if (!existsSync(file)) throw new Error(`there is no record of version ${version}: ${file} is missing`);
  return undefined;
}

/** Transcripts by suite and scenario. */
export class Transcripts {
  readonly #transcripts: Map<string, readonly Line[]>;

  constructor(transcripts: Iterable<readonly [string, readonly Line[]]> = []) {
    this.#transcripts = new Map(transcripts);
  }

  static read(): Transcripts {
    return new Transcripts(JSON.parse(gunzipSync(readFileSync(file)).toString()));
  }

  /** @throws Error for a scenario that is newer than the record */
  of(suite: string, scenario: string): readonly Line[] {
    const lines = this.#transcripts.get(keyOf(suite, scenario));
    if (lines === undefined) throw new Error(`version ${version} was recorded without "${scenario}": record it again`);
    return lines;
  }

  add(suite: string, scenario: string, lines: readonly Line[]): void {
    this.#transcripts.set(keyOf(suite, scenario), lines);
  }

  write(): void {
    writeFileSync(file, gzipSync(JSON.stringify([...this.#transcripts])));
  }
}

const keyOf = (suite: string, scenario: string): string => `${suite}: ${scenario}`;
