/** Plays each incident of "Symptoms in a service" in docs/operate/on-call.md, and compares the page's lines with the real ones. */
import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { connect, type Logger } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMutex,
  JobQueue,
  LeaderLatch,
  LeaderSelector,
  schedule,
  string,
} from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';

const page = readFileSync(new URL('../../../docs/operate/on-call.md', import.meta.url), 'utf8');
const part = page.split(/^## /m).find((text) => text.startsWith('Symptoms in a service')) ?? '';
const sections = part
  .split(/^### /m)
  .slice(1)
  .map((text) => ({
    title: text.slice(0, text.indexOf('\n')),
    shown: /```text\n(.*?)\n```/s.exec(text)?.[1]?.split('\n') ?? [],
  }));

/** Replaces what differs from run to run. A dropped connection ends with a close or a reset, as the kernel decides. */
const generalize = (line: string): string =>
  line
    .replace(/\n.*/s, '')
    .replace(/(read|write) (ECONNRESET|EPIPE)/, 'closed by the server')
    .replaceAll('127.0.0.1', 'zk1')
    .replace(/_c_[0-9a-f-]{36}|0x[0-9a-f]+|\d+/g, '#');

class Scene {
  readonly lines: string[] = [];
  readonly note = (what: unknown): void => void this.lines.push(generalize(String(what)));
  readonly #logger: Logger = {
    debug: () => undefined,
    info: (line) => this.note(`info ${line}`),
    warn: (line) => this.note(`warn ${line}`),
    error: (line) => this.note(`error ${line}`),
  };

  async real() {
    const server = await TestingServer.start();
    const client = await connect(server.connectString, { logger: this.#logger });
    onTestFinished(() => client.close().then(() => server.close()));
    return { server, client, mutex: new InterProcessMutex(client, '/locks/report') };
  }

  /** For incidents that take time, or a server that changes its mind. */
  async inVirtualTime() {
    const server = new FakeServer();
    server.acceptsCredentials = true;
    const ports = { ...server.ports, processName: 'host-7:4242' };
    const options = { sessionTimeoutMs: 4000, authorization: [{ scheme: 'digest', auth: 'shop:secret' }] };
    const client = await connect(server.connectString, { ...options, logger: this.#logger, ports });
    await server.clock.settle();
    return { server, client, mutex: new InterProcessMutex(client, '/locks/report') };
  }
}

const incidents: Record<string, (scene: Scene) => Promise<void>> = {
  async 'Leadership moves again and again'(scene) {
    const { server, client } = await scene.inVirtualTime();
    await new LeaderLatch(client, '/master', { id: 'host-7' }).start().leadership();
    const [lowest] = (await client.zookeeper.getChildren('/master')).children;
    expect(String((await client.getData(`/master/${lowest}`)).data)).toBe('host-7');
    server.stop();
    await server.clock.advance(client.zookeeper.sessionTimeoutMs * 0.7);
    server.start();
    await server.clock.advance(3000);
  },
  async 'Nobody leads'(scene) {
    const { client } = await scene.real();
    const takeLeadership = () => Promise.reject(new Error('no database'));
    new LeaderSelector(client, '/master', { takeLeadership }, { id: 'host-7' }).start();
  },
  async 'A lock is not granted'(scene) {
    const { server, mutex } = await scene.inVirtualTime();
    await mutex.acquire();
    await Promise.all([mutex.acquire({ timeoutMs: 300 }).catch(scene.note), server.clock.advance(300)]);
  },
  async 'The server ended a session'(scene) {
    const { server, client, mutex } = await scene.real();
    await mutex.acquire();
    // The holder's watch is set by then.
    await client.sync('/');
    await server.expireSession(client.sessionId);
  },
  async "Somebody deleted a holder's znode"(scene) {
    const { client, mutex } = await scene.real();
    await client.delete((await mutex.acquire()).path);
  },
  async 'The event loop was blocked'(scene) {
    const { server } = await scene.inVirtualTime();
    server.clock.freeze(8000);
    await server.clock.advance(1000);
  },
  async 'No server can be reached'(scene) {
    const { server, mutex } = await scene.inVirtualTime();
    server.stop();
    await Promise.all([mutex.acquire({ timeoutMs: 3000 }).catch(scene.note), server.clock.advance(4000)]);
  },
  async 'The server refuses the credentials'(scene) {
    const { server } = await scene.inVirtualTime();
    server.acceptsCredentials = false;
    server.dropConnections();
    await server.clock.advance(3000);
  },
  async 'Jobs pile up, or keep failing'(scene) {
    const { client } = await scene.real();
    const queue = new JobQueue(client, '/jobs/invoices');
    await queue.add('order', { id: 'order-17' });
    queue.work(() => Promise.reject(new TypeError('the order has no customer')));
  },
  async 'A schedule fails, or is late'(scene) {
    const { client } = await scene.real();
    schedule(client, '/schedules/report', { everyMs: 50 }, () => Promise.reject(new Error('no database')));
  },
  async 'An item of a DistributedQueue keeps failing'(scene) {
    const { client } = await scene.real();
    const queue = new DistributedQueue(client, '/orders', { serializer: string });
    await queue.put('order');
    queue.onMessage(() => Promise.reject(new TypeError('the order has no customer')));
  },
};

it('each symptom has an incident', () => {
  expect(sections.map(({ title }) => title)).toEqual(Object.keys(incidents));
});

it.each(sections)('$title', async ({ title, shown }) => {
  const scene = new Scene();
  await incidents[title]?.(scene);
  expect(shown).not.toEqual([]);
  await expect.poll(() => scene.lines).toEqual(expect.arrayContaining(shown.map(generalize)));
});
