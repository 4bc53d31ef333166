/**
 * `npm run bench -- growth`: requests and bytes per operation of each recipe, with n and with 10 n participants. They
 * share one client, or have one each. PARTICIPANTS sets n, and RECIPES selects workloads by a regular expression. A
 * second table has all bytes of 200 and of 2,000 contenders of one client.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CuratorFramework, connect, type RequestMessage } from 'zookeeper-client-ts';
import { portsCountingEvents } from './event-bytes.ts';
import { WORKLOADS, type Workload } from './growth-cases.ts';
import { CROWDS } from './growth-crowds.ts';
import { MeasuredServer } from './servers.ts';

const FEW = Number(process.env.PARTICIPANTS ?? 5);
const SELECTED = new RegExp(process.env.RECIPES ?? '');
const GROWTH_MAX = 1.2;
const CROWD_SIZES = [200, 2_000];
const CROWD_GROWTH_MAX = 15;
const REQUESTS = 'tracing:zookeeper:request:asyncEnd';
const sessionTimeoutMs = 40_000;
/** The notices of long waits would break the tables. */
const logger = { debug() {}, info() {}, warn() {}, error: console.error };

/** `bytes` are those of requests and replies, except the replies with `lists` of children. `events` are bytes, too. */
const MEASURES = ['requests', 'bytes', 'lists', 'events'] as const;
type Traffic = Record<(typeof MEASURES)[number], number>;
const noTraffic = (): Traffic => ({ requests: 0, bytes: 0, lists: 0, events: 0 });

/** Counts the traffic of all clients but the outsider. */
class Meter {
  traffic = noTraffic();
  readonly #outsider: CuratorFramework;

  constructor(outsider: CuratorFramework) {
    this.#outsider = outsider;
  }

  readonly onRequest = (message: unknown): void => {
    const { sessionId, operation, requestBytes = 0, responseBytes = 0 } = message as RequestMessage;
    if (sessionId === this.#outsider.sessionId) return;
    this.traffic.requests++;
    this.traffic.bytes += requestBytes;
    this.traffic[operation.startsWith('getChildren') ? 'lists' : 'bytes'] += responseBytes;
  };

  readonly onEvent = (bytes: number): void => {
    this.traffic.events += bytes;
  };

  /** The traffic per operation. */
  async measure(workload: Workload, clients: readonly CuratorFramework[], path: string): Promise<Traffic> {
    const kept: AsyncDisposable[] = [];
    const keep = <T extends AsyncDisposable>(recipe: T): T => {
      kept.push(recipe);
      return recipe;
    };
    const begin = async () => {
      await this.#quiet();
      this.traffic = noTraffic();
    };
    await begin();
    const operations = await workload({ clients, outsider: this.#outsider, path, keep, begin });
    await this.#quiet();
    const each = noTraffic();
    for (const measure of MEASURES) each[measure] = this.traffic[measure] / operations;
    await Promise.all(kept.map((recipe) => recipe[Symbol.asyncDispose]()));
    return each;
  }

  async #quiet(): Promise<void> {
    for (let before = -1; before !== this.traffic.requests;) {
      before = this.traffic.requests;
      await sleep(30);
      // A write waits for the writes before it, however slow the server is.
      await this.#outsider.setData('/', '');
    }
  }
}

export async function growth(): Promise<void> {
  await using server = await MeasuredServer.start('ours', undefined, { extendedTypesEnabled: true });
  await using outsider = await connect(server.hosts, { sessionTimeoutMs });
  const meter = new Meter(outsider);
  const open = () => connect(server.hosts, { sessionTimeoutMs, logger, ports: portsCountingEvents(meter.onEvent) });
  await using shared = await open();
  const own = await Promise.all(Array.from({ length: 10 * FEW }, open));
  subscribe(REQUESTS, meter.onRequest);
  console.log(`Per operation, with ${FEW} → ${10 * FEW} participants. Bold: grows by more than a fifth.\n`);
  console.log(`| workload | clients | ${MEASURES.join(' | ')} |\n${'| --- '.repeat(MEASURES.length + 2)}|`);
  // All paths have the same length.
  let serial = 1000;
  for (const [name, workload] of Object.entries(WORKLOADS).filter(([name]) => SELECTED.test(name))) {
    for (const [sharing, clients] of Object.entries({ one: own.map(() => shared), each: own })) {
      const few = await meter.measure(workload, clients.slice(0, FEW), `/g${serial++}`);
      const many = await meter.measure(workload, clients, `/g${serial++}`);
      const cells = MEASURES.map((measure) => {
        const text = [few, many].map((each) => each[measure].toFixed(measure === 'requests' ? 1 : 0)).join(' → ');
        return many[measure] > few[measure] * GROWTH_MAX ? `**${text}**` : text;
      });
      console.log(`| ${name} | ${sharing} | ${cells.join(' | ')} |`);
    }
  }
  console.log(`\nKB of all requests and replies. Bold: grows more than ${CROWD_GROWTH_MAX} times.\n`);
  console.log(`| contenders of one client | ${CROWD_SIZES.join(' | ')} | growth |\n${'| --- '.repeat(4)}|`);
  for (const [name, crowd] of Object.entries(CROWDS).filter(([name]) => SELECTED.test(name))) {
    const kilobytes: number[] = [];
    for (const count of CROWD_SIZES) {
      const workload: Workload = ({ path }) => crowd(shared, outsider, path, count).then(() => 1);
      const { bytes, lists } = await meter.measure(workload, [shared], `/g${serial++}`);
      kilobytes.push((bytes + lists) / 1_000);
    }
    const [few = 0, many = 0] = kilobytes;
    const times = (many / few).toFixed(1);
    console.log(
      `| ${name} | ${few.toFixed(0)} | ${many.toFixed(0)} | ${many > few * CROWD_GROWTH_MAX ? `**${times}**` : times} |`,
    );
  }
  unsubscribe(REQUESTS, meter.onRequest);
  await Promise.all(own.map((client) => client.close()));
}
