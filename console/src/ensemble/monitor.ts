import { setTimeout as sleep } from 'node:timers/promises';
import type { HostAddress, Transport } from 'zookeeper-client-ts';
import { hostName } from 'zookeeper-client-ts/internal';
import type { EnsembleStatus, Problem, ServerStatus } from '../api.ts';
import { messageOf } from '../wording.ts';
import { isSilent } from './census.ts';
import { diagnose, headsOf, SEVERAL_LEADERS, transactionsBetween } from './diagnosis.ts';
import { ask, clientsIn, isNotServing, isRefusal, toServerStatus, type Word } from './four-letter-words.ts';
import { type ListedMember, locate, placeOf } from './listed-members.ts';

const ROUND_MS = 2000;
/** The words, and the rounds from one question to the next. Apache ZooKeeper logs each question. */
const WORDS: readonly (readonly [Word, number])[] = [
  ['srvr', 1],
  ['mntr', 1],
  ['dirs', 15],
  ['cons', 3],
];
const ROUNDS_AFTER_REFUSAL = 30;
/** A peak of load that is seen more often in a row has lasted for ten seconds. */
const PEAK_ROUNDS_MAX = 5;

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
  /** For each named server, where its name leads. */
  #places: ReadonlyMap<string, string> = new Map();
  #discovered: readonly Server[] = [];
  #members: readonly ListedMember[] = [];
  /** The addresses that have ever answered as a server. */
  readonly #known = new Set<string>();
  /** For how many rounds each present peak has lasted. */
  #peaks: ReadonlyMap<string, number> = new Map();

  constructor(hosts: readonly HostAddress[], transport: Transport, signal: AbortSignal) {
    const distinct = new Map(hosts.map((address) => [hostName(address), address]));
    this.#named = [...distinct.values()].map((address) => ({ address, answers: {} }));
    this.#transport = transport;
    this.#signal = signal;
  }

  /** Its problems for the first page: without hints, peaks of load that may pass, and one leader under two names. */
  get lastingProblems(): Problem[] {
    const heads = new Set(headsOf(this.status.servers).map((address) => this.#places.get(address) ?? address));
    return this.status.problems
      .filter(({ text }) => heads.size > 1 || !text.endsWith(SEVERAL_LEADERS))
      .filter(
        ({ level, peak }) => level !== 'hint' && (peak === undefined || (this.#peaks.get(peak) ?? 0) > PEAK_ROUNDS_MAX),
      );
  }

  /** Takes the list of members, and from now on also asks those that the connect string does not name. */
  async setMembers(members: readonly ListedMember[]): Promise<void> {
    const named = this.#named.map(({ address }) => address);
    this.#places = new Map(
      await Promise.all(named.map(async (each) => [hostName(each), await placeOf(each)] as const)),
    );
    this.#members = await locate(members, named);
    const others = this.#members.flatMap(({ address }) => (address && !named.includes(address) ? [address] : []));
    this.#discovered = others.map((address) => ({ address, answers: {} }));
    this.status = { ...this.status, ...this.#diagnose(this.status.servers) };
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
      for (const server of servers) if (!isSilent(server)) this.#known.add(server.address);
      this.status = { ...this.#diagnose(servers), ...ratesBetween(this.status.servers, servers, seconds) };
      const peaks = this.status.problems.flatMap(({ peak }) => peak ?? []);
      this.#peaks = new Map(peaks.map((peak) => [peak, (this.#peaks.get(peak) ?? 0) + 1]));
      onStatus();
      await sleep(ROUND_MS, undefined, { signal: this.#signal }).catch(() => undefined);
    }
  }

  #diagnose(servers: readonly ServerStatus[]): EnsembleStatus {
    return diagnose(servers, { members: this.#members, known: this.#known });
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
