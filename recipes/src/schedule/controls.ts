/** What any process may ask of a schedule's leader, through the children of the state's znode. */
import { type CuratorFramework, hasCode, NoNodeError, type TransactionOp } from 'zookeeper-client-ts';
import { atExactVersion, tryTransaction } from 'zookeeper-client-ts/internal';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { PLAIN, statePathOf } from './schedule-znodes.ts';

const PAUSED = 'paused';
const RUN_NOW = 'run-now';
const REQUESTED = 'requested';

const childOf = (path: string, name: string): string => `${statePathOf(path)}/${name}`;

export const isPausedAt = async (client: CuratorFramework, path: string, signal: AbortSignal): Promise<boolean> =>
  (await client.checkExists(childOf(path, PAUSED), { signal })) !== undefined;

/** @throws NoNodeError if there is no schedule */
export async function pause(client: CuratorFramework, path: string, signal: AbortSignal): Promise<void> {
  try {
    await client.create(childOf(path, PAUSED), { ...PLAIN, data: '', idempotent: true, signal });
  } catch (error) {
    if (!hasCode(error, 'NODE_EXISTS')) throw hasCode(error, 'NO_NODE') ? noSchedule(path) : error;
  }
}

/** @throws NoNodeError if there is no schedule */
export async function resume(client: CuratorFramework, path: string, signal: AbortSignal): Promise<void> {
  await client.delete(childOf(path, PAUSED), { quietly: true, signal });
  if ((await client.checkExists(statePathOf(path), { signal })) === undefined) throw noSchedule(path);
}

/**
 * A lost reply causes no second run, because the write names a version. If a resent write meets a conflict, then a
 * request was stored or taken since the call. Either way, a run begins after it. The same holds for a second conflict:
 * only the first read can be older than the call.
 * @throws NoNodeError if there is no schedule
 */
export async function requestRun(client: CuratorFramework, path: string, signal: AbortSignal): Promise<void> {
  const znode = childOf(path, RUN_NOW);
  for (let attempt = 1; attempt <= 2; attempt++) {
    const stat = await client.checkExists(znode, { signal });
    const write =
      stat === undefined
        ? client.op.create(znode, { ...PLAIN, data: REQUESTED })
        : atExactVersion(client.op.setData(znode, REQUESTED, { ...PLAIN, version: stat.version }));
    const outcome = await tryTransaction(client, [write], { signal });
    if (outcome.kind === 'applied') return;
    if (outcome.code === 'NO_NODE') throw noSchedule(path);
    if (outcome.code !== 'NODE_EXISTS' && outcome.code !== 'BAD_VERSION') throw outcome.error;
    if (outcome.wasResent) return;
  }
}

const noSchedule = (path: string): NoNodeError =>
  new NoNodeError(`no schedule has been started at ${path}: check the path and the namespace`, { path });

export interface Controls {
  readonly isPaused: boolean;
  /** The request of `runNow` that no leader has taken, and the operation that takes it. */
  readonly request: { readonly at: number; readonly take: TransactionOp } | undefined;
}

/** The leader's view of the controls. It asks the servers only after a change. */
export class ControlWatch {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #watches: OneShotWatches;
  #controls: Controls | undefined;
  #changes = 0;

  constructor(client: CuratorFramework, path: string, onChange: () => void) {
    this.#client = client;
    this.#path = path;
    this.#watches = new OneShotWatches(client, () => {
      this.#controls = undefined;
      this.#changes++;
      onChange();
    });
  }

  /** Whether no change was reported since `controls` were read. The servers report it before they answer a later write. */
  isCurrent(controls: Controls): boolean {
    return this.#controls === controls;
  }

  /** Undefined if somebody has deleted a znode meanwhile. */
  async read(signal: AbortSignal): Promise<Controls | undefined> {
    if (this.#controls !== undefined) return this.#controls;
    const changes = this.#changes;
    try {
      const controls = await this.#read(signal);
      if (changes === this.#changes) this.#controls = controls;
      return controls;
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return undefined;
      throw error;
    }
  }

  close(): void {
    this.#watches.removeAll();
  }

  async #read(signal: AbortSignal): Promise<Controls> {
    const client = this.#client;
    const [parent, runNow] = [statePathOf(this.#path), childOf(this.#path, RUN_NOW)];
    const names = await this.#watches.children(parent, signal);
    const isPaused = names.includes(PAUSED);
    if (!names.includes(RUN_NOW)) return { isPaused, request: undefined };
    const { data, stat } = await this.#watches.read(runNow, (watcher) =>
      client.getData(runNow, { watcher, decompressed: false, signal }),
    );
    const take = atExactVersion(client.op.setData(runNow, '', { ...PLAIN, version: stat.version }));
    return { isPaused, request: data.length > 0 ? { at: stat.mtime, take } : undefined };
  }
}
