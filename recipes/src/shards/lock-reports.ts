/**
 * Reads the lock reports of all instances, and stores this one's. A report lists the keys in whose lines an instance
 * stands. It spares each instance a watch on the lock of every key.
 *
 * What must always hold:
 * - A report is stored before its member, and deleted after it. So a member without a report is one that stores none.
 * - A report that the server won't let us replace is deleted. The others then go by the plan.
 */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { describeFailure, internalsOf, isRefused, isTransient, readFailure } from 'zookeeper-client-ts/internal';
import { fromReportLabel, type LockReport, reportsPathOf, toKeyList, toReportLabel } from './layout.ts';
import { type FolderOptions, ListFolder } from './list-folder.ts';

const NO_KEYS = toKeyList([]);

export class LockReports {
  readonly folder: ListFolder;
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #options: FolderOptions;
  #own = NO_KEYS;
  #all = new Map<string, LockReport>();
  /** After a refusal, nothing is sent until {@link retry}. */
  #state: 'used' | 'refused' | 'retried' = 'used';

  constructor(client: CuratorFramework, path: string, options: FolderOptions) {
    this.folder = new ListFolder(client, reportsPathOf(path), options);
    this.#client = client;
    this.#path = path;
    this.#options = options;
  }

  /** By uuid. Undefined if one has gone: its member has probably gone too, so read the members first. */
  async read(): Promise<ReadonlyMap<string, LockReport> | undefined> {
    const before = this.#all;
    await this.#unlessRefused(async () => {
      const listed = await this.folder.list().catch((error: unknown) => this.#createFolder(error));
      const { lists, isWhole } = await this.folder.readLists(listed, this.#own);
      if (!isWhole) this.#options.onChange();
      this.#all = new Map();
      for (const { uuid, list, id } of listed)
        this.#all.set(uuid, { ...fromReportLabel(id), keys: lists.get(list) ?? before.get(uuid)?.keys ?? NO_KEYS });
    });
    return [...before.keys()].every((uuid) => this.#all.has(uuid)) ? this.#all : undefined;
  }

  publish(report: LockReport): Promise<void> {
    this.#own = report.keys;
    return this.#unlessRefused(async () => {
      if (this.folder.shows(report.keys, toReportLabel(report))) return;
      await this.folder.publish(report.keys, toReportLabel(report));
      this.#options.onChange();
    });
  }

  retry(): void {
    if (this.#state === 'refused') this.#state = 'retried';
  }

  async #createFolder(error: unknown): Promise<never[]> {
    if (!hasCode(error, 'NO_NODE')) throw error;
    await this.#client.ensurePath(this.folder.path, { signal: this.#options.signal });
    this.#options.onChange();
    return [];
  }

  /** An ACL, a schema or a quota may have no room for reports. The keys get owners all the same. */
  async #unlessRefused(send: () => Promise<void>): Promise<void> {
    try {
      if (this.#state !== 'refused') await send();
    } catch (error) {
      if (!isRefused(error) || isTransient(error)) throw error;
      const path = this.#path;
      const line =
        `shards ${path}: keys may be handed to an instance that has crashed. Let this client read, create and delete ` +
        `znodes in ${this.folder.path}: ${describeFailure(readFailure(error))}`;
      if (this.#state === 'used') internalsOf(this.#client).log('warn', () => ({ line, recipe: 'shards', path }));
      this.#state = 'refused';
      this.#all = new Map();
      await this.folder.withdraw();
      this.#options.onChange();
    }
  }
}
