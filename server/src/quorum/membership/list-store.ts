import type { ServerId } from 'zookeeper-protocol-ts';
import type { Ensemble, Member } from '../../ensemble.ts';
import type { Disk, Done, RunLog } from '../../ports.ts';
import { inOrder } from '../../storage/steps.ts';
import { DynamicConfigFiles, type SettingChanges } from './dynamic-config-files.ts';

export interface ListStoreOptions {
  /** Undefined if there is no zoo.cfg, or if it is known to be read-only. */
  readonly zooCfg: { readonly disk: Disk; readonly name: string } | undefined;
  readonly dataDisk: Disk;
  readonly runLog: RunLog;
}

/**
 * Chooses where the member lists are stored: beside zoo.cfg, as Apache ZooKeeper does, or else in the data folder. Only
 * an attempt shows whether zoo.cfg can be replaced: a file that is mounted alone is writable, and refuses the rename.
 *
 * Invariant: after a save, no list in either place has a higher version. So the highest version is the current list.
 */
export class ListStore {
  readonly #inData: DynamicConfigFiles;
  /** Undefined after its first failure. */
  #besideZooCfg: DynamicConfigFiles | undefined;
  readonly #options: ListStoreOptions;

  constructor(options: ListStoreOptions) {
    const { zooCfg, dataDisk } = options;
    this.#options = options;
    this.#inData = new DynamicConfigFiles(dataDisk, undefined);
    this.#besideZooCfg = zooCfg && new DynamicConfigFiles(zooCfg.disk, zooCfg.name);
  }

  /** The lists that came after the configured one, oldest first. The last one is current. @throws Error */
  after(configured: Ensemble): Ensemble[] {
    const named = this.#besideZooCfg?.after(configured) ?? [];
    const stored = this.#inData.after(named.at(-1) ?? configured);
    const newest = stored.at(-1);
    if (newest !== undefined) {
      const [own, other] = [newest, configured].map(({ version }) => version.toString(16));
      const what = `the members come from ${this.#inData.pathOf(newest)}`;
      const why = `its version ${own} is newer than that of the configured list, ${other}`;
      const { runLog } = this.#options;
      if (hasSameLines(newest, configured)) runLog.info(`${what}: ${why}`);
      else
        runLog.warn(
          `${what}: ${why}. The configured list differs, and has no effect: use reconfig for changes, or "zkserver recover" for a copied folder`,
        );
    }
    return [...named, ...stored];
  }

  /** For a server whose members can't change. It may have stored lists while they could. */
  warnIfIgnored(configured: Ensemble): void {
    const path = this.#inData.newestPath();
    if (path === undefined) return;
    const why = configured.isAlone ? 'this server is configured to run alone' : 'reconfigEnabled is off';
    const advice = 'Make sure that the configuration has the present members, then remove the files ensemble.dynamic.*';
    this.#options.runLog.warn(`${path} has no effect, because ${why}. ${advice}`);
  }

  lastLineOf(id: ServerId): Member | undefined {
    return this.#inData.lastLineOf(id) ?? this.#besideZooCfg?.lastLineOf(id);
  }

  /** @param changes further settings of zoo.cfg that change with the list */
  saveCommitted(list: Ensemble, changes: SettingChanges, done: Done): void {
    inOrder(
      [
        (next) => this.#save((files, saved) => files.saveCommitted(list, changes, saved), next),
        // A leader may give the static list a lower first version than an earlier leader did.
        (next) => this.#inData.removeAfter(list, next),
      ],
      done,
    );
  }

  /** Removes the lists in the data folder, which may come from other machines, and a proposed list. */
  forget(done: Done): void {
    inOrder(
      [(next) => this.#inData.removeAfter({ version: 0n }, next), (next) => this.saveProposed(undefined, next)],
      done,
    );
  }

  saveProposed(list: Ensemble | undefined, done: Done): void {
    this.#save((files, saved) => files.saveProposed(list, saved), done);
  }

  #save(write: (files: DynamicConfigFiles, saved: Done) => void, done: Done): void {
    const preferred = this.#besideZooCfg;
    if (preferred === undefined) return write(this.#inData, done);
    write(preferred, (error) => {
      if (error === null) return done(null);
      const { dataDisk, runLog } = this.#options;
      const warn = (cause: Error): void =>
        runLog.warn(`the member list is stored in ${dataDisk.name}, and not beside zoo.cfg: ${cause.message}`);
      warn(error);
      this.#besideZooCfg = undefined;
      preferred.removeUnfinished((left) => {
        if (left !== null) warn(left);
        write(this.#inData, done);
      });
    });
  }
}

export const hasSameLines = (one: Ensemble, other: Ensemble): boolean =>
  one.withVersion(0n).text === other.withVersion(0n).text;
