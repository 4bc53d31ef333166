import { type ServerId, toServerId } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../../config/config.ts';
import type { Database } from '../../database.ts';
import { Ensemble } from '../../ensemble.ts';
import { Membership } from '../../membership.ts';
import type { Address, Disk, Done, RunLog } from '../../ports.ts';
import { inOrder, type Step } from '../../storage/steps.ts';
import { DynamicConfigFiles } from './dynamic-config-files.ts';
import { ENSEMBLE_READER, inOneLine, listsIn } from './ensemble-text.ts';
import { ListedPorts } from './listed-ports.ts';

export interface StoredMembershipOptions {
  readonly config: ServerConfig;
  /** Just recovered. */
  readonly database: Database;
  /** The folder of `config.configFile`. */
  readonly configDisk?: Disk | undefined;
  /** Holds the lists of a server without a zoo.cfg. */
  readonly snapshotDisk: Disk;
  readonly runLog: RunLog;
}

/** Recovers a server's {@link Membership}, stores its changes one after the other, and logs them. */
export class StoredMembership {
  readonly membership: Membership;
  readonly #self: ServerId;
  readonly #runLog: RunLog;
  readonly #files: DynamicConfigFiles;
  #committed: Ensemble;
  #proposed: Ensemble | undefined | 'unknown' = 'unknown';
  #isSaving = false;
  readonly #ports: ListedPorts;

  /** @throws Error if the stored lists can't be read */
  constructor({ config, database, configDisk, snapshotDisk, runLog }: StoredMembershipOptions) {
    const self = toServerId(config.serverId);
    const configured = config.ensemble ?? Ensemble.of(self);
    const reader = config.reconfigEnabled && !configured.isAlone ? ENSEMBLE_READER : undefined;
    const zooCfg = configDisk && config.configFile?.split(/[\\/]/).at(-1);
    this.#self = self;
    this.#runLog = runLog;
    this.#files = new DynamicConfigFiles(configDisk ?? snapshotDisk, zooCfg);
    const ensemble = reader === undefined ? configured : this.#files.current(configured);
    const formerSelf = ensemble.member(self) ?? this.#files.lastLineOf(self) ?? configured.member(self);
    this.#committed = ensemble;
    const atStart = configured.member(self);
    const former = atStart === undefined && ensemble === configured ? formerSelf?.clientAddress : undefined;
    this.#ports = new ListedPorts(config, { listed: atStart?.clientAddress, former });
    // The list that the server starts with may be newer than its settings.
    if (ensemble !== configured) this.#ports.follow(formerSelf?.clientAddress);
    this.membership = new Membership({ self, ensemble, reader, formerSelf });
    this.membership.onRecovered(listsIn(database));
    this.#warnIfUnlisted(ensemble);
    if (reader !== undefined && ensemble.undialable !== undefined) {
      const advice = 'reconfig needs its name there, with quorumListenOnAllIPs=true';
      runLog.warn(`the others can't dial the wildcard address of server ${ensemble.undialable}: ${advice}`);
    }
  }

  /** Where the client port belongs. */
  get clientAddress(): Address {
    return this.#ports.address;
  }

  /** Where the TLS port belongs. */
  get secureClientPort(): number | undefined {
    return this.#ports.securePort;
  }

  /** @param done called once the files match the lists. A call during a save joins it, and its `done` is dropped */
  save(done: Done): void {
    if (this.#isSaving) return;
    const { committed, proposed } = this.membership;
    const steps: Step[] = [];
    if (committed !== this.#committed) {
      this.#runLog.info(`the members are now: ${inOneLine(committed.text)}`);
      this.#warnIfUnlisted(committed);
      this.#ports.follow(committed.member(this.#self)?.clientAddress);
      steps.push((next) => this.#files.saveCommitted(committed, this.#ports.settings, next));
    }
    if (proposed !== this.#proposed) {
      if (proposed !== undefined)
        this.#runLog.info(`a change needs a quorum of these too: ${inOneLine(proposed.text)}`);
      steps.push((next) => this.#files.saveProposed(proposed, next));
    }
    if (steps.length === 0) return done(null);
    this.#committed = committed;
    this.#proposed = proposed;
    this.#isSaving = true;
    inOrder(steps, (cause) => {
      if (cause !== null) return done(new Error(`the member list can't be stored: ${cause.message}`, { cause }));
      this.#isSaving = false;
      this.save(done);
    });
  }

  #warnIfUnlisted(list: Ensemble): void {
    if (list.member(this.#self) !== undefined) return;
    this.#runLog.warn(
      `server ${this.#self} is not in the member list of version ${list.version.toString(16)}: it was removed, or not added yet. ` +
        'It runs as a follower without a vote. Add it with reconfig, or stop it',
    );
  }
}
