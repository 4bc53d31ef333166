/**
 * Removes what the limits have counted for keys that are no longer used. A rate must remember a key's last start beyond its
 * last job, and no job is left to delete that. The first worker does it. When the limits change, it also brings back the
 * jobs that the former ones have throttled, and frees the permits of tenants' jobs that have begun a pause under them.
 */

import { fromZnodeName } from '../../children/znode-names.ts';
import { toGroups } from '../../requests/batches.ts';
import { Reader } from '../../requests/reader.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { type Next, pollUntil, SLEEP, sleepFor } from '../../waiting/recipe-loop.ts';
import type { KeyPermits } from '../keys/key-permits.ts';
import { Locator } from '../store/locate.ts';
import { CHANGES_MAX } from '../transaction/commits.ts';
import type { Draft } from '../transaction/draft.ts';
import type { MaintenanceScope } from './scope.ts';
import { detach } from './tenants.ts';

const INTERVAL_MS = 30_000;
/** Many keys are read less often. */
const INTERVAL_MS_PER_KEY = 5;

export class PermitsSweep {
  readonly #scope: MaintenanceScope;
  readonly #watches: OneShotWatches;
  /** By the monotonic clock. */
  #dueAt = Number.NEGATIVE_INFINITY;
  /** The limits for a key at the last whole sweep, as JSON. */
  #sweptUnder: string | undefined;

  constructor(scope: MaintenanceScope, wake: () => void) {
    this.#scope = scope;
    this.#watches = new OneShotWatches(scope.client, wake);
  }

  async step(): Promise<Next<never>> {
    const { client, layout, view } = this.#scope;
    if (view.rank !== 0 || !view.isExtended) return SLEEP;
    const now = client.clock.now();
    const limits = JSON.stringify(view.limits.perKey ?? {});
    const hasNewLimits = limits !== this.#sweptUnder;
    if (now < this.#dueAt && !hasNewLimits) return sleepFor(Math.ceil(this.#dueAt - now));
    const { permits } = layout;
    const names = await this.#watches.children(permits);
    const keys = names.flatMap((name) => fromZnodeName(name) ?? []);
    const claims =
      view.hasTenants && keys.length > 0 ? await new Locator(new Reader(client), layout).claims() : undefined;
    for (const group of toGroups(keys, CHANGES_MAX)) {
      const swept = await Promise.all(group.map((key) => this.#tidy(key, hasNewLimits)));
      const pausing = claims ? swept.flatMap(({ permits }) => permits.filter((id) => !claims.has(id))) : [];
      await Promise.all(pausing.map((id) => detach(this.#scope, { id, kib: 0 }, 'permit')));
    }
    this.#sweptUnder = limits;
    if (names.length === 0) return SLEEP;
    const intervalMs = Math.max(INTERVAL_MS, names.length * INTERVAL_MS_PER_KEY);
    this.#dueAt = now + intervalMs;
    return pollUntil(Number.POSITIVE_INFINITY, intervalMs);
  }

  close(): void {
    this.#watches.removeAll();
  }

  /** Permits that a transaction has touched are deleted if they count nothing any more. */
  #tidy(key: string, hasNewLimits: boolean): Promise<KeyPermits> {
    const { layout, commits, signal } = this.#scope;
    const apply = (draft: Draft) => {
      const permits = draft.permitsOf(layout, key);
      permits.sweep(hasNewLimits);
      return permits;
    };
    return commits.commit({ signal, needsTime: true, mayBePassed: true, apply });
  }
}
