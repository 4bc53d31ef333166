/**
 * Named steps that change stored data once (Curator's `MigrationManager`, whose records differ: don't share a path).
 *
 *     <path>/done                        persistent: {"migrations":1,"steps":[{"name":"…","token":"…"},…]}
 *     <path>/lock/_c_<uuid>-lock-<seq>   ephemeral: the instances that have steps to run
 *
 * What must always hold: a step's operations and its entry in the record commit in one transaction, which requires the
 * version of the record that preceded the step. So the record alone says what is done, after any crash or lost reply. The
 * lock only keeps instances from running the same step at the same time.
 */

import {
  type CuratorFramework,
  hasCode,
  InvalidArgumentError,
  isZooKeeperError,
  joinPath,
  type TransactionOp,
  ZooKeeperError,
} from 'zookeeper-client-ts';
import {
  describeRejection,
  internalsOf,
  isAskedToStop,
  isOutage,
  nameOfKind,
  onAbort,
  publishCaught,
  REPEATABLE,
  shareClasses,
  unlessAborted,
  workloadOf,
} from 'zookeeper-client-ts/internal';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { callHolder } from '../lock/lock.ts';
import { InterProcessMutex } from '../lock/mutex.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { deserialize, json } from '../serializer/serializer.ts';
import { untilWon } from '../value/contest.ts';
import { canWrite } from '../waiting/outage.ts';
import { done, type Next, PAUSE, RecipeLoop } from '../waiting/recipe-loop.ts';

export interface MigrationStep {
  /** The record knows the step by this name, so it must never change. */
  readonly name: string;
  /**
   * Reads what it needs, and returns the operations to apply. It runs again after a crash or a conflict, so whatever it
   * writes itself must be safe to repeat. `signal` fires when its result is no longer wanted.
   */
  run(context: { readonly signal: AbortSignal }): readonly TransactionOp[] | Promise<readonly TransactionOp[]>;
}

/** A step failed, or the steps differ from those that have run. Earlier steps stay applied. */
export class MigrationError extends ZooKeeperError {
  override readonly name = 'MigrationError';
  override readonly code = 'MIGRATION';
  /** The name of the step. */
  readonly step: string;

  constructor(path: string, step: string, problem: string, cause?: unknown) {
    super(`the step ${JSON.stringify(step)} of ${path} ${problem}`, { path, cause });
    this.step = step;
  }
}

shareClasses({ MigrationError });

/**
 * Applies the steps that have not run yet, in order. Every instance awaits it at its start. It resolves when all steps are
 * done, to the names of those that this call has applied. It waits through outages.
 *
 * A step's operations commit together with its record, in one transaction of at most 1 MiB. Pass the versions that a
 * step has read, and a concurrent write makes it run again. A step that throws, or gets the same refusal three times in
 * a row, causes a `MigrationError`. So does another order of the steps. An older program with fewer steps finds nothing
 * to do. Don't share the path with Curator's `MigrationManager`, whose records differ.
 *
 * ```ts
 * await migrate(client, '/migrations', [{ name: 'add-limits', run: () => [limits.op.create({ perSecond: 10 })] }]);
 * ```
 * @throws MigrationError; AcquireTimeoutError after `timeoutMs`; DeserializationError if `<path>/done` is no record
 */
export async function migrate(
  client: CuratorFramework,
  path: string,
  steps: readonly MigrationStep[],
  options: CallLimit = {},
): Promise<string[]> {
  checkRecipe(client, path);
  checkSteps(steps);
  return new LimitedCalls(client, path).waitForOthers('migrate(client, path, steps, options)', options, (signal) => {
    const migration = new Migration(client, path, [...steps], signal);
    return new RecipeLoop(client, path).run(() => migration.advance(), { signal, needs: 'server' });
  });
}

function checkSteps(steps: readonly MigrationStep[]): void {
  if (!Array.isArray(steps))
    throw new InvalidArgumentError('steps', `a list of { name, run } is needed, not ${nameOfKind(steps)}`);
  const names = new Set<string>();
  for (const [index, step] of steps.entries()) {
    if (typeof step?.name !== 'string' || step.name === '' || typeof step.run !== 'function')
      throw new InvalidArgumentError(`steps[${index}]`, 'an object with a name and a function `run` is needed');
    if (names.has(step.name))
      throw new InvalidArgumentError(`steps[${index}]`, `an earlier step is named ${step.name} too: rename this one`);
    names.add(step.name);
  }
}

/** `token` is that of the lock under which the step was applied. */
type Entry = { readonly name: string; readonly token: string };

interface MigrationRecord {
  readonly steps: readonly Entry[];
  /** Undefined before the first step. */
  readonly version: number | undefined;
}

/** A step that gets the same refusal this often in a row has no conflict with another writer: it is wrong. */
const SAME_REFUSALS_MAX = 3;

/** One call of {@link migrate}. */
class Migration {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #recordPath: string;
  readonly #steps: readonly MigrationStep[];
  readonly #signal: AbortSignal;
  /** The tokens of this call's locks. */
  readonly #tokens = new Set<string>();

  constructor(client: CuratorFramework, path: string, steps: readonly MigrationStep[], signal: AbortSignal) {
    this.#client = client;
    this.#path = path;
    this.#recordPath = joinPath(path, 'done');
    this.#steps = steps;
    this.#signal = signal;
  }

  /** Most starts find nothing to do, and cost one read. */
  async advance(): Promise<Next<string[]>> {
    const client = this.#client;
    let record = await this.#readRecord();
    if (record.steps.length < this.#steps.length) {
      const mutex = new InterProcessMutex(client, joinPath(this.#path, 'lock'), { reentrant: false });
      const held = await mutex.acquire({ signal: this.#signal });
      this.#tokens.add(String(held.token));
      const applied = await this.#applyAll(held).finally(() => this.#release(held));
      if (applied === undefined) return PAUSE;
      record = applied;
    }
    return done(record.steps.filter(({ token }) => this.#tokens.has(token)).map(({ name }) => name));
  }

  /** The call's limit ends only the wait for the release. */
  #release(held: Ownership): Promise<void> {
    return held.release({ signal: this.#signal }).catch((error: unknown) => {
      if (!this.#signal.aborted) internalsOf(this.#client).reportError(error, { recipe: 'migrate', path: this.#path });
    });
  }

  /** Returns undefined if the lock was lost, or must be requested again. */
  async #applyAll(held: Ownership): Promise<MigrationRecord | undefined> {
    const wanted = new AbortController();
    const { signal } = wanted;
    const stops = [this.#signal, held.signal].map((each) => onAbort(each, () => wanted.abort(each.reason)));
    try {
      for (let isFirst = true; ; isFirst = false) {
        held.signal.throwIfAborted();
        const record = await this.#readRecord();
        const step = this.#steps[record.steps.length];
        if (step === undefined) return record;
        // A drain decides whether another step may begin, when the lock is requested again.
        if (!isFirst && workloadOf(this.#client).isDraining) return undefined;
        await this.#apply(step, record, held, signal);
      }
    } catch (error) {
      if (held.isHeld()) throw error;
      return undefined;
    } finally {
      for (const stop of stops) stop();
    }
  }

  /** Resolves when the record has changed, as a rule by this step. */
  async #apply(step: MigrationStep, record: MigrationRecord, held: Ownership, signal: AbortSignal): Promise<void> {
    const recording = this.#toRecording(record, { name: step.name, token: String(held.token) });
    let last = { refusal: '', count: 0 };
    const { stateChanges } = internalsOf(this.#client);
    try {
      await untilWon(this.#client, [], signal, async (_hasRightOfWay, contest) => {
        const running = callHolder({ client: this.#client, path: this.#path, held }, () => step.run({ signal }));
        // It may throw after its lock is lost, when nobody waits for it.
        running.catch((error: unknown) => publishCaught(error));
        const ops = await unlessAborted(running, signal).finally(() =>
          // In a drain the lock is still ours, and passes on only when the step has ended.
          isAskedToStop(held.signal.reason) ? unlessAborted(running, this.#signal) : undefined,
        );
        if (!Array.isArray(ops))
          throw new TypeError(`it must return a list of operations, such as [], not ${nameOfKind(ops)}`);
        try {
          await held.transaction([recording, ...ops], { signal, ...REPEATABLE });
        } catch (error) {
          if (!isConflict(error)) throw error;
          // After a lost reply, the transaction is refused by its own first attempt.
          if ((await this.#readRecord()).version !== record.version) return { value: undefined };
          const refusal = JSON.stringify([error.operationCodes, ops.map((op) => [op.path, op.version])]);
          last = { refusal, count: refusal === last.refusal ? last.count + 1 : 1 };
          if (last.count === SAME_REFUSALS_MAX) throw error;
          const { namespace } = internalsOf(this.#client).watchScope;
          const refused = ops.filter(({ kind, path }) => kind !== 'create' && namespace.toServer(path) === error.path);
          // The children that the right of way needs would prevent a deletion.
          if (error.code === 'BAD_VERSION' && refused.every(({ kind }) => kind !== 'delete'))
            for (const { path } of refused) contest.include(path);
          return undefined;
        }
        return { value: undefined };
      });
    } catch (cause) {
      const hadOutage = !canWrite(this.#client) || internalsOf(this.#client).stateChanges !== stateChanges;
      // The record says later whether a transaction without a reply was applied.
      if (signal.aborted || (isOutage(cause) && hadOutage)) throw cause;
      throw new MigrationError(this.#path, step.name, `failed: ${describeRejection(cause)}`, cause);
    }
  }

  #toRecording({ steps, version }: MigrationRecord, entry: Entry): TransactionOp {
    const { op } = this.#client;
    const data = JSON.stringify({ migrations: 1, steps: [...steps, entry] });
    return version === undefined
      ? op.create(this.#recordPath, { data, compressed: false })
      : op.setData(this.#recordPath, data, { version, compressed: false });
  }

  /** A program may know fewer steps than the record: a newer version has run the others. */
  async #readRecord(): Promise<MigrationRecord> {
    const path = this.#recordPath;
    const found = await this.#client.getData(path, { decompressed: false, signal: this.#signal }).catch((error) => {
      if (!hasCode(error, 'NO_NODE')) throw error;
    });
    if (found === undefined) return { steps: [], version: undefined };
    const steps = deserialize(json(toEntries), path, found.data, found.stat);
    for (const [index, { name }] of this.#steps.slice(0, steps.length).entries()) {
      const ran = steps[index]?.name;
      if (ran === name) continue;
      const problem = `stands where ${JSON.stringify(ran)} has run: keep the old steps, and add new ones at the end`;
      throw new MigrationError(this.#path, name, problem);
    }
    return { steps, version: found.stat.version };
  }
}

const isConflict = (error: unknown): error is ZooKeeperError =>
  isZooKeeperError(error) && hasCode(error, 'BAD_VERSION', 'NODE_EXISTS', 'NO_NODE', 'NOT_EMPTY');

function toEntries(record: unknown): readonly Entry[] {
  const { migrations, steps } = Object(record);
  if (migrations > 1) throw new Error(`a later version of this library wrote it (layout ${migrations}): upgrade`);
  if (migrations === 1 && Array.isArray(steps) && steps.every((step) => typeof step?.name === 'string')) return steps;
  throw new Error('it is no record of migrations: give them another path');
}
