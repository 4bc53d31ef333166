/**
 * One key in one instance: takes its lock, runs the work, releases, and begins again for as long as the key is wanted.
 *
 * What must always hold:
 * - The lock goes only after the work has settled, unless the session ends or a drain's time is up.
 * - Each run has a lock of its own, and so a higher token than all runs before it.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { Contender } from '../ownership/contender.ts';
import { LockBatcher } from '../ownership/lock-batcher.ts';
import { isInterruption, type Ownership, type OwnershipLostReason } from '../ownership/ownership.ts';
import { noteIfLost } from '../ownership/ownership-log.ts';
import { GrowingPause } from '../waiting/growing-pause.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import type { Admission } from './admission.ts';
import type { Standing } from './assignment.ts';
import { lockPathOf } from './layout.ts';
import type { KeyRunEnd, RunLog } from './run-log.ts';

/** What the keys of an instance share. */
export interface KeyScope {
  readonly client: CuratorFramework;
  readonly path: string;
  readonly id: string;
  readonly admission: Admission;
  readonly log: RunLog;
  readonly work: (key: string, ownership: Ownership) => Promise<unknown>;
  /** Whether work for this key may begin now. */
  readonly isWanted: (key: string) => boolean;
  readonly isReportedByAnother: (key: string) => boolean;
  /** Called when the {@link Standing} of a key has changed. */
  readonly onStanding: () => void;
  readonly report: (error: unknown) => void;
}

export class KeyOwner {
  readonly #scope: KeyScope;
  readonly #key: string;
  readonly #withdrawn = new AbortController();
  readonly #pauses = new GrowingPause();
  #standing: Standing = 'asking';
  /** Present while the work runs. */
  #ownership: Ownership | undefined;

  constructor(scope: KeyScope, key: string) {
    this.#scope = scope;
    this.#key = key;
  }

  get standing(): Standing {
    return this.#standing;
  }

  /** Resolves when it has given the key up. Never rejects. */
  async run(): Promise<void> {
    const { client, path, id, admission, report } = this.#scope;
    const { signal } = this.#withdrawn;
    const options = {
      lineName: '__WRIT__',
      neverDowngrades: true,
      batcher: LockBatcher.of(client),
      creator: 'shards',
      id,
      data: id,
      report,
      isContended: () => this.#scope.isReportedByAnother(this.#key),
      onJoined: () => this.#note('joined'),
    } as const;
    while (this.#isWanted) {
      await admission.wait();
      if (!this.#isWanted) return;
      const contender = new Contender(client, lockPathOf(path, this.#key), options);
      let mustPause = true;
      try {
        mustPause = await this.#work(await contender.acquire({ signal }));
      } catch (error) {
        this.#note('refused');
        mustPause = !hasCode(error, 'EPHEMERAL_LIMIT');
        if (!mustPause) admission.onFull(error);
        else if (error !== signal.reason && !hasCode(error, 'CLIENT_CLOSED')) report(error);
      }
      await contender.leave().catch(report);
      if (mustPause) await pauseWhileOpen(client, this.#pauses.next(), signal);
    }
  }

  /** Begins no more work. Work that runs goes on. */
  withdraw(): void {
    this.#withdrawn.abort(WITHDRAWN);
  }

  /** Also fires the signal of work that runs. */
  stop(): void {
    this.withdraw();
    this.#ownership?.end('INTERRUPTED');
  }

  /** Passes the key on, although its work may not have returned. */
  giveUp(): Promise<void> | undefined {
    return this.#ownership?.release();
  }

  #note(standing: Standing): void {
    if (standing === this.#standing || !this.#isWanted) return;
    this.#standing = standing;
    this.#scope.onStanding();
  }

  get #isWanted(): boolean {
    return !this.#withdrawn.signal.aborted && this.#scope.isWanted(this.#key);
  }

  /** Resolves to whether the next run must wait. */
  async #work(ownership: Ownership): Promise<boolean> {
    const { client, path, log, work } = this.#scope;
    if (!this.#isWanted || !ownership.isHeld()) return false;
    const startedAt = client.clock.now();
    this.#ownership = ownership;
    log.onStart(this.#key);
    const running = work(this.#key, ownership);
    let reason: OwnershipLostReason | undefined;
    ownership.onEnd((given) => {
      reason = given;
      noteIfLost(client, ownership, given, () => ({ kind: 'key', name: `${JSON.stringify(this.#key)} of ${path}` }));
      if (this.#ownership === ownership) log.onSignal(this.#key, given, running);
    });
    const failure = await running.then(
      () => undefined,
      (error: unknown) => (isInterruption(ownership.signal, error) ? undefined : { error }),
    );
    this.#ownership = undefined;
    this.#pauses.resetIfSteady(client.clock.now() - startedAt);
    const end: KeyRunEnd = failure === undefined ? { outcome: outcomeOf(reason) } : { outcome: 'failed', ...failure };
    log.onEnd(this.#key, end, this.#pauses.failures + 1);
    return end.outcome === 'failed' || end.outcome === 'returned';
  }
}

/** Only this file sees it. An error for each key would cost more than its lock. */
const WITHDRAWN = Symbol('withdrawn');

/** @param reason why the signal of work that did not fail had fired, if it had */
function outcomeOf(reason: OwnershipLostReason | undefined): 'returned' | 'stopped' | 'lost' {
  if (reason === undefined || reason === 'RELEASED') return 'returned';
  return reason === 'INTERRUPTED' || reason === 'CLIENT_CLOSED' ? 'stopped' : 'lost';
}
