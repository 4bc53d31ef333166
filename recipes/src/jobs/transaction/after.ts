/** The option `after`: which jobs it names, and whether a new job may wait for them. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { getOrCreate, nameOfKind } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { KeyPermits } from '../keys/key-permits.ts';
import { JobNotFoundError } from '../store/errors.ts';
import { INPUTS_MAX, type Input, outputNameOf } from '../store/graph.ts';
import type { JobStore } from '../store/job-store.ts';
import type { JobLayout } from '../store/layout.ts';
import { decodeRecord } from '../store/record.ts';
import type { Draft } from './draft.ts';

/**
 * A job in `after`: what `add` has returned, the job of a handler, the id of a job in the same queue, or an id with its queue.
 * @inline
 */
export type NamedJob =
  | string
  | { readonly id: string; readonly outcome: string }
  | { readonly id: string; readonly attempt: number }
  | { readonly id: string; readonly queue: { readonly path: string } };

type Store = Pick<JobStore<never>, 'client' | 'path' | 'checkWorkers' | 'openLayout3' | 'storeOf' | 'checkReach'>;

/** By the object that a program has got for a job. */
export const storesOfJobs = new WeakMap<object, Store>();

/** A job that a transaction adds before the one that names it. */
export interface Sibling {
  readonly store: Store;
  readonly id: string;
}

interface Named extends Sibling {
  readonly isSibling?: true;
}

/** What is read of an input. */
interface Found {
  readonly output: string;
  /** Its key, if it is unfinished and not in that key's FIFO. */
  readonly permit: string | undefined;
}

/** The most that an entry of the list takes beside its id. */
const ENTRY_BYTES = 32;
/** Most records are smaller. A wrong guess costs further requests. */
export const RECORD_BYTES = 2 * 1024;
const USAGE = 'pass what add() has returned, an id of the same queue, or { queue, id }';

/** The jobs of one transaction share their reads. */
const reads = new WeakMap<Draft, Map<string, Promise<Found | undefined>>>();

export class After {
  /** The most that the list takes. */
  readonly bytes: number = 0;
  /** Those of the inputs. */
  readonly stores: readonly Store[];
  readonly #named: readonly Named[];
  /** What `load` has found, in the order of `#named`. */
  #found: readonly (Found | undefined)[] = [];
  #layouts = new Map<Store, JobLayout>();
  /** An input that is outside the FIFO of the new job's key, and will join it later. */
  #latecomer: Named | undefined;

  private constructor(named: readonly Named[]) {
    this.#named = named;
    this.stores = [...new Set(named.map(({ store }) => store))];
    for (const { id } of named) this.bytes += Buffer.byteLength(JSON.stringify(id)) + ENTRY_BYTES;
    for (const { path } of this.stores) this.bytes += Buffer.byteLength(path);
  }

  /**
   * Undefined if it names no job.
   * @param siblings by their ids
   * @throws InvalidArgumentError
   */
  static of(
    store: Store,
    ownId: string | undefined,
    after: readonly NamedJob[],
    siblings?: ReadonlyMap<string, readonly Sibling[]>,
  ): After | undefined {
    if (!Array.isArray(after))
      throw new InvalidArgumentError('after', `a list is needed, not ${nameOfKind(after)}: write after: [job]`);
    if (after.length > INPUTS_MAX) {
      const remedy = 'let a job wait for each part of them, and the last one for those jobs';
      throw new InvalidArgumentError('after', `it names ${after.length} jobs, and takes ${INPUTS_MAX}: ${remedy}`);
    }
    const named = Array.from(after, (job, index): Named => {
      const argument = `after[${index}]`;
      const each = toNamed(store, argument, job);
      const ofId = siblings?.get(each.id) ?? [];
      const paths = [...new Set(ofId.map(({ store }) => store.path))];
      if (typeof job === 'string' && paths.length > 1) {
        const problem = `the follow-ups of ${paths.join(' and ')} have the id ${job}`;
        throw new InvalidArgumentError(argument, `${problem}: write { queue, id } for the one that you mean`);
      }
      const sibling = ofId.find(({ store }) => store.path === each.store.path);
      // A follow-up is known only by its id, whichever queue it goes to.
      const meant = sibling ?? (typeof job === 'string' ? ofId.at(-1) : undefined);
      if (each.id === ownId && (meant ?? each).store.path === store.path)
        throw new InvalidArgumentError(argument, `the job ${ownId} can't wait for itself: give the new job another id`);
      return meant === undefined ? each : { store: meant.store, id: each.id, isSibling: true };
    });
    return named.length === 0 ? undefined : new After(named);
  }

  /** @param key that of the new job, whose queue has this `layout` */
  async load(draft: Draft, layout: JobLayout, key: string | undefined, hadConflict: boolean): Promise<void> {
    const opening = this.stores.map(async (store) => [store, await store.openLayout3(hadConflict)] as const);
    this.#layouts = new Map(await Promise.all(opening));
    const ofDraft = getOrCreate(reads, draft, () => new Map<string, Promise<Found | undefined>>());
    const find = async (named: Named): Promise<Found | undefined> => {
      const path = this.#layoutOf(named).recordOf(named.id);
      const found = await getOrCreate(ofDraft, path, () => read(draft, path));
      if (found !== undefined || named.isSibling) return found;
      // Another process may have added it on another server.
      await getOrCreate(ofDraft, '', () => named.store.client.sync(named.store.path).then(() => undefined));
      return await read(draft, path);
    };
    this.#found = await Promise.all(this.#named.map(find));
    this.#latecomer =
      key === undefined || layout.tenancy.hasTenants ? undefined : await this.#findLate(draft, layout, key);
  }

  /** @throws JobNotFoundError, RecipeStateError */
  check(draft: Draft): void {
    for (const [index, named] of this.#named.entries())
      if (!named.isSibling && this.#outputOf(draft, index) === undefined)
        throw new JobNotFoundError(named.store.path, named.id);
    if (this.#latecomer === undefined) return;
    const { id, store } = this.#latecomer;
    const problem = `the job ${id} of ${store.path} joins its key only when it is due, behind a job that waits for it`;
    throw new RecipeStateError(`${problem}: give the new job another key, or none`, { path: store.path });
  }

  /** Call {@link check} first. */
  toInputs(draft: Draft): Input[] {
    return this.#named.map(({ store, id }, index) => ({
      queue: store.path,
      id,
      output: this.#outputOf(draft, index) as string,
    }));
  }

  /** An earlier change of the transaction may have added the job. */
  #outputOf(draft: Draft, index: number): string | undefined {
    const named = this.#named[index] as Named;
    const record = draft.recordAt(this.#layoutOf(named).recordOf(named.id));
    return record === undefined ? this.#found[index]?.output : outputNameOf(record);
  }

  #layoutOf({ store }: Named): JobLayout {
    return this.#layouts.get(store) as JobLayout;
  }

  /** Such a job was delayed while keys were tenants. */
  async #findLate(draft: Draft, layout: JobLayout, key: string): Promise<Named | undefined> {
    const outside = this.#named.filter(
      ({ store }, index) => store.path === layout.path && this.#found[index]?.permit === key,
    );
    if (outside.length === 0) return undefined;
    const permits = new KeyPermits(layout, key);
    await permits.load(draft);
    return outside.find(({ id }) => !permits.permits.includes(id));
  }
}

async function read({ reader }: Draft, path: string): Promise<Found | undefined> {
  const znode = await reader.data(path, RECORD_BYTES);
  const record = znode && decodeRecord(znode.data);
  return record && { output: outputNameOf(record), permit: record.permit };
}

function toNamed(own: Store, argument: string, job: NamedJob): Named {
  if (typeof job === 'string' && job !== '') return { store: own, id: job };
  const { id, queue, then } = Object(job);
  const store =
    typeof id !== 'string' || id === ''
      ? undefined
      : (storesOfJobs.get(job as object) ?? (queue && own.storeOf(argument, queue)));
  if (store === undefined) {
    const remedy = typeof then === 'function' ? 'await the call that adds the job' : USAGE;
    throw new InvalidArgumentError(argument, `${nameOfKind(job)} names no job with its queue: ${remedy}`);
  }
  own.checkReach(argument, store);
  return { store, id };
}
