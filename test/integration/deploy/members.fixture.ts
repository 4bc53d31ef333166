import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { connect as connectWithTls } from 'node:tls';
import { expect } from 'vitest';
import type { Deployment, Site } from './deployment.fixture.ts';
import type { Network } from './network.fixture.ts';
import { type ClientTls, connectTo } from './workload.fixture.ts';

/** Asks single members, from the gateway. */
export class Members {
  readonly #network: Network;
  readonly #deployment: Deployment;
  readonly #tls: ClientTls | undefined;

  constructor({ network }: Site, deployment: Deployment, tls?: ClientTls) {
    this.#network = network;
    this.#deployment = deployment;
    this.#tls = tls;
  }

  async ask(index: number, word: string): Promise<string> {
    const socket = await this.#network.gateway.dial(this.#endpoint(index, 2181));
    const stream = this.#tls ? connectWithTls({ ...this.#tls, socket }) : socket;
    stream.write(word);
    return text(stream);
  }

  async fingerprint(index: number, port: number): Promise<string> {
    const socket = await this.#network.gateway.dial(this.#endpoint(index, port));
    const stream = connectWithTls({ ...this.#tls, socket });
    try {
      await once(stream, 'secureConnect');
      return stream.getPeerCertificate().fingerprint;
    } finally {
      stream.destroy();
    }
  }

  async leaderAmong(indexes: readonly number[]): Promise<number> {
    const answers = await Promise.all(indexes.map((index) => this.ask(index, 'srvr')));
    const leader = indexes[answers.findIndex((answer) => answer.includes('Mode: leader'))];
    if (leader === undefined) throw new Error(`nobody leads:\n${answers.join('\n')}`);
    return leader;
  }

  async expectVoters(indexes: readonly number[]): Promise<void> {
    const figure = (index: number, name: string) =>
      this.ask(index, 'mntr').then((answer) => Number(new RegExp(`^${name}\t(\\d+)`, 'm').exec(answer)?.[1]));
    for (const index of indexes) await expect.poll(() => figure(index, 'zk_quorum_size')).toBe(indexes.length);
    const followers = async () => figure(await this.leaderAmong(indexes), 'zk_synced_followers');
    await expect.poll(followers).toBe(indexes.length - 1);
  }

  async expectWrites(index: number, names: readonly string[]): Promise<void> {
    const server = await this.#network.gateway.forward(() => this.#endpoint(index, 2181));
    await using client = await connectTo(server, this.#tls);
    await client.sync('/writes');
    const present = new Set(await client.getChildren('/writes'));
    const lost = names.filter((name) => !present.has(name));
    expect(lost, `the writes that member ${index} lacks`).toEqual([]);
  }

  #endpoint(index: number, port: number): { host: string; port: number } {
    return { host: this.#deployment.member(index).host.address, port };
  }
}
