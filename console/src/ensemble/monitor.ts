import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { HostAddress, Transport } from 'zookeeper-client-ts';
import { hostName } from 'zookeeper-client-ts/tools';
import type { EnsembleStatus, ServerStatus } from '../api.ts';
import { messageOf } from '../wording.ts';
import { diagnose, transactionsBetween } from './diagnosis.ts';
import { ask, clientsIn, isNotServing, isRefusal, toServerStatus, type Word } from './four-letter-words.ts';

const ROUND_MS = 2000;
/** The words, and the rounds from one question to the next. Apache ZooKeeper logs each question. */
const WORDS: readonly (readonly [Word, number])[] = [
  ['srvr', 1],
  ['mntr', 1],
  ['dirs', 15],
  ['cons', 3],
];
const ROUNDS_AFTER_REFUSAL = 30;

interface Server {
  readonly address: HostAddress;
  answers: Partial<Record<Word, string>>;
  clients?: ReadonlyMap<string, string>;
}

/** Asks every server for its figures, until the signal aborts. It needs no session, so it works without a quorum. */
export class Monitor {
  status: EnsembleStatus = { problems: [], servers: [] };
  readonly #transport: Transport;
  readonly #signal: AbortSignal;
  readonly #named: readonly Server[];
  #discovered: readonly Server[] = [];

  constructor(hosts: readonly HostAddress[], transport: Transport, signal: AbortSignal) {
    const distinct = new Map(hosts.map((address) => [hostName(address), address]));
    this.#named = [...distinct.values()].map((address) => ({ address, answers: {} }));
    this.#transport = transport;
    this.#signal = signal;
  }

  /** Adds the members that the connect string does not name, under any of their names. */
  async setMembers(members: readonly HostAddress[]): Promise<void> {
    const named = (await Promise.all(this.#named.map(({ address }) => aliasesOf(address)))).flat();
    const aliases = await Promise.all(members.map(aliasesOf));
    const isNamed = aliases.map((each) => each.some((alias) => named.includes(alias)));
    // If no member is a named server, a tunnel or a load balancer is in between, and their addresses mean nothing here.
    const others = isNamed.includes(true) ? members.filter((_, index) => !isNamed[index]) : [];
    this.#discovered = others.map((address) => ({ address, answers: {} }));
  }

  addressOf(session: string): string | undefined {
    return this.#servers.find(({ clients }) => clients?.has(session))?.clients?.get(session);
  }

  async run(onStatus: () => void): Promise<void> {
    let askedAt = 0;
    for (let round = 0; !this.#signal.aborted; round++) {
      const seconds = (performance.now() - askedAt) / 1000;
      askedAt = performance.now();
      const servers = await Promise.all(this.#servers.map((server) => this.#ask(server, round)));
      this.status = { ...diagnose(servers), ...ratesBetween(this.status.servers, servers, seconds) };
      onStatus();
      await sleep(ROUND_MS, undefined, { signal: this.#signal }).catch(() => undefined);
    }
  }

  get #servers(): Server[] {
    return [...this.#named, ...this.#discovered];
  }

  async #ask(server: Server, round: number): Promise<ServerStatus> {
    const address = hostName(server.address);
    try {
      for (const [word, rounds] of WORDS) {
        const last = server.answers[word];
        if (last && !isNotServing(last) && round % (isRefusal(last) ? ROUNDS_AFTER_REFUSAL : rounds) !== 0) continue;
        const answer = await ask(this.#transport, server.address, word, this.#signal);
        server.answers[word] = answer;
        if (word === 'cons') server.clients = clientsIn(answer);
        if (isNotServing(answer)) break;
      }
      return toServerStatus(address, server.answers);
    } catch (error) {
      server.answers = {};
      return {
        address,
        role: 'unreachable',
        failure: messageOf(error) || String(Object(error).code),
        refusedWords: [],
        figures: {},
      };
    }
  }
}

function ratesBetween(
  old: readonly ServerStatus[],
  now: readonly ServerStatus[],
  seconds: number,
): Partial<EnsembleStatus> {
  const steps = now.flatMap(({ address, zxid, figures }) => {
    const before = old.find((server) => server.address === address);
    const writes = transactionsBetween(before?.zxid, zxid);
    const requests = Math.max(0, (figures.received ?? 0) - (before?.figures.received ?? 0));
    return writes === undefined ? [] : [{ writes, requests }];
  });
  if (steps.length === 0) return {};
  return {
    requestsPerSecond: steps.reduce((sum, { requests }) => sum + requests, 0) / seconds,
    writesPerSecond: steps.map(({ writes }) => writes).reduce((a, b) => Math.max(a, b)) / seconds,
  };
}

function ownAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((each) => each?.map(({ address }) => address) ?? []);
  } catch {
    // A sandbox may refuse the list, as systemd does without AF_NETLINK.
    return ['127.0.0.1', '::1'];
  }
}

async function aliasesOf({ host, port }: HostAddress): Promise<string[]> {
  const own = ownAddresses();
  const found = await lookup(host, { all: true }).catch(() => [{ address: host }]);
  return found.map(({ address }) => `${own.includes(address) ? 'localhost' : address}:${port}`);
}
