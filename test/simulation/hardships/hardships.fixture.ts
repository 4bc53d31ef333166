/** An ensemble with a client that keeps writing, and the faults of disks and machines that it must outlast. */
import { expect } from 'vitest';
import { CuratorFramework, hasCode, RetryForever } from 'zookeeper-client-ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { Installation, TICK_MS, treeOf } from '../ensemble/volumes.fixture.ts';

export class Hardship {
  readonly site: Installation;
  readonly marks = new Map<string, number>();
  readonly #random: SeededRandom;
  /** When the last acknowledged write was sent. */
  #sentAt = -1;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed, 'hardship');
    const settings = [`snapCount=${this.pick([20, 1000])}`, `commitLogCount=${this.pick([2, 500])}`];
    this.site = new Installation({ seed, voters: this.pick([3, 3, 5]), settings });
  }

  get leader(): string {
    return this.site.leaders[0] ?? expect.unreachable('nobody leads');
  }

  /** How many leaders there have been. */
  get reigns(): number {
    return this.site.log.filter((line) => line.includes('this server is leader')).length;
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random.next() * items.length)] ?? expect.unreachable();
  }

  /** Picks one of the situations, and notes that it was met. */
  choose<T extends string>(situations: readonly T[]): T {
    const chosen = this.pick(situations);
    this.marks.set(chosen, 1);
    return chosen;
  }

  between(least: number, most: number): number {
    return least + this.#random.next() * (most - least);
  }

  without(name: string): string[] {
    return this.site.listed.filter((each) => each !== name);
  }

  /** Starts a client of these servers, which has one write under way at most. */
  keepWriting(names = this.site.listed): void {
    const { world, written } = this.site;
    const process = world.spawn('writer', { usesPromises: true });
    let client: CuratorFramework;
    const write = async () => {
      const sentAt = world.nowMs;
      try {
        written.push(await client.create('/paid-', { mode: 'PERSISTENT_SEQUENTIAL' }));
        this.#sentAt = sentAt;
      } catch (error) {
        // Only confirmed writes count.
        if (!hasCode(error, 'CONNECTION_LOSS')) throw error;
      }
      world.at(world.nowMs + this.between(0, TICK_MS), () => process.clock.soon(write));
    };
    process.clock.soon(() => {
      client = CuratorFramework.builder()
        .connectString(names.map((name) => `${name}:2181`).join())
        .ensembleTracker(false)
        .retryPolicy(new RetryForever(10))
        .ports(process.clientPorts)
        .build();
      client.start();
      void write();
    });
  }

  /** @throws Error unless a new write is acknowledged in time */
  async requireWrite(ticksMax: number): Promise<void> {
    const { world } = this.site;
    const from = world.nowMs;
    await world.runUntil(() => this.#sentAt >= from || world.nowMs > from + ticksMax * TICK_MS);
    if (this.#sentAt < from) throw new Error(`no write within ${ticksMax.toFixed(1)} ticks`);
  }

  /** Ends the writes. @throws Error unless these members serve one tree, with all acknowledged writes and nothing wrong */
  async requireTree(names: readonly string[]): Promise<void> {
    const { site } = this;
    site.stop('writer');
    // The last sessions expire meanwhile.
    await site.ticks(30);
    for (const name of names) {
      const tree = treeOf(site.server(name));
      if (!site.serving.includes(name)) throw new Error(`${name} does not serve: ${site.whyOut(name)}`);
      if (tree.includes('wrong') || site.written.some((path) => !tree.includes(`${path} `)))
        throw new Error(`${name} has lost the quorum's tree`);
    }
    site.requireOneTree();
  }

  /** Each sync and each rename takes about so long. Without a time, the disk is healthy again. */
  slowDisk(name: string, ticks?: number): void {
    this.site.world
      .disk(name, 'version-2')
      .shape(ticks === undefined ? {} : { syncMs: [0.9 * ticks * TICK_MS, ticks * TICK_MS] });
  }

  /** The machine gets no processor for so long. */
  stall(name: string, ticks: number): void {
    const { world } = this.site;
    const process = world.running(name) ?? expect.unreachable();
    world.freeze(process);
    world.at(world.nowMs + ticks * TICK_MS, () => world.thaw(process));
  }

  /** Stops it as SIGTERM does. */
  close(name: string): void {
    const { site } = this;
    site.world.running(name)?.clock.soon(() => site.server(name).close(() => undefined));
  }
}
