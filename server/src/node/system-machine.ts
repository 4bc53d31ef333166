import { readdirSync, readFileSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { arch, homedir, hostname, release, totalmem, type, userInfo } from 'node:os';
import { join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import type { Machine, Millis, Space } from '../ports.ts';
import { spaceOf } from './file-disk.ts';
import { inTurn } from './in-turn.ts';
import { PatientRead } from './patient-read.ts';

const FOLDERS_PATIENCE_MS: Millis = 1000;

/** The real {@link Machine}. Only admin requests call it, so a call may take a millisecond. */
export class SystemMachine implements Machine {
  /** Created on first use, because it takes 7 MB of resident memory and is rarely needed. */
  #timeFormat: Intl.DateTimeFormat | undefined;
  readonly #folderBytes = new Map<string, number>();
  readonly #measuring = new PatientRead(FOLDERS_PATIENCE_MS);

  /** Uses Apache ZooKeeper's names, with Node's version and path instead of the Java entries. */
  environment(): readonly (readonly [name: string, value: string])[] {
    const heap = getHeapStatistics();
    return [
      ['host.name', orElse('', hostname)],
      ['node.version', process.versions.node],
      ['node.program', process.execPath],
      ['os.name', orElse('', type)],
      ['os.arch', arch()],
      ['os.version', orElse('', release)],
      ['user.name', orElse('', () => userInfo().username)],
      ['user.home', orElse('', homedir)],
      ['user.dir', orElse('', () => process.cwd())],
      ['os.memory.free', mebibytes(heap.total_heap_size - heap.used_heap_size)],
      ['os.memory.max', mebibytes(heap.heap_size_limit)],
      ['os.memory.total', mebibytes(heap.total_heap_size)],
    ];
  }

  openFiles(): { readonly now: number; readonly max: number } {
    return orElse({ now: -1, max: -1 }, () => {
      const limits = readFileSync('/proc/self/limits', 'utf8');
      const max = Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? -1);
      return { now: readdirSync('/proc/self/fd').length, max };
    });
  }

  usage(): { readonly residentBytes: number; readonly cpuSeconds: number; readonly startedAtSeconds: number } {
    const { user, system } = orElse({ user: 0, system: 0 }, () => process.cpuUsage());
    return {
      residentBytes: orElse(-1, () => process.memoryUsage.rss()),
      cpuSeconds: (user + system) / 1e6,
      startedAtSeconds: Date.now() / 1000 - process.uptime(),
    };
  }

  heap(): { readonly usedBytes: number; readonly limitBytes: number } {
    const { used_heap_size: usedBytes, heap_size_limit: limitBytes } = getHeapStatistics();
    return { usedBytes, limitBytes };
  }

  memoryBytes(): number {
    return orElse(0, totalmem);
  }

  spaceOf(folder: string): Space | undefined {
    return orElse(undefined, () => spaceOf(folder));
  }

  folderBytes(folder: string): number {
    return this.#folderBytes.get(folder) ?? 0;
  }

  measureFolders(folders: readonly string[], done: () => void): void {
    const measure = async (): Promise<void> => {
      for (const folder of new Set(folders)) this.#folderBytes.set(folder, await bytesIn(folder));
    };
    void this.#measuring.run(measure).then(done);
  }

  formatTime(wallTime: Millis): string {
    this.#timeFormat ??= timeFormat();
    const parts = new Map(this.#timeFormat.formatToParts(wallTime).map(({ type: part, value }) => [part, value]));
    const part = (name: Intl.DateTimeFormatPartTypes): string => parts.get(name) ?? '';
    const time = `${part('hour')}:${part('minute')}:${part('second')}`;
    return `${part('weekday')} ${part('month')} ${part('day')} ${time} ${part('timeZoneName')} ${part('year')}`;
  }
}

async function bytesIn(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await inTurn(folder, () => readdir(folder)).catch(() => [])) {
    // The file may have been removed meanwhile.
    const entry = await inTurn(folder, () => stat(join(folder, name))).catch(() => undefined);
    if (entry?.isFile() === true) bytes += entry.size;
  }
  return bytes;
}

const timeFormat = (): Intl.DateTimeFormat =>
  new Intl.DateTimeFormat('en-US', {
    weekday: 'short',
    month: 'short',
    day: '2-digit',
    hour: '2-digit',
    minute: '2-digit',
    second: '2-digit',
    hourCycle: 'h23',
    timeZoneName: 'short',
    year: 'numeric',
  });

/**
 * The system may refuse any question: a user id has no name or home, the working folder is deleted, `/proc` is
 * missing, or a sandbox forbids the call. The other answers are still worth having.
 */
function orElse<T>(unknown: T, ask: () => T): T {
  try {
    return ask();
  } catch {
    return unknown;
  }
}

const mebibytes = (bytes: number): string => `${Math.round(bytes / 1024 / 1024)}MB`;
