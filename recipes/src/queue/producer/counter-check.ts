/**
 * Stops a producer where the server's counter has stopped (`stopped-counter.ts`). Names would come again there, and a
 * consumer could take a new item for one that it has read. A producer learns of it from the numbers of its own items.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isLate, refuseIfStopped } from '../../ownership/stopped-counter.ts';

export const PUT_REFUSED = 'no item can be added';

export class CounterCheck {
  readonly #client: CuratorFramework;
  readonly #path: string;
  /** `passing`: the numbers are late, but the counter goes on. */
  #state: 'early' | 'late' | 'passing' = 'early';

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Whether {@link check} must come before the next transaction. */
  get isDue(): boolean {
    return this.#state === 'late';
  }

  /** @param sequence the number of the item that was stored last */
  onStored(sequence: number): void {
    if (!isLate(sequence)) this.#state = 'early';
    else if (this.#state === 'early') this.#state = 'late';
  }

  /** @throws RecipeStateError while the counter stands still */
  async check(): Promise<void> {
    await refuseIfStopped(this.#client, this.#path, { refused: PUT_REFUSED });
    this.#state = 'passing';
  }
}
