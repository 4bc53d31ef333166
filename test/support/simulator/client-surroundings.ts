/**
 * Faults between a client and its server, drawn from the seed. The host name has several addresses, which may be dead
 * or change. Look-ups may fail or hang. The server may refuse persistent watches like an old version.
 *
 * What must always hold: everything that the client sends can be logged, replicated and replayed by the oldest version
 * that it supports.
 */

import type { Clock, Connection, ConnectionHandler, HostAddress, Transport } from 'zookeeper-client-ts';
import { JuteReader, OpCode, operations } from 'zookeeper-protocol-ts';
import { Draws } from '../../../simulator/src/machine/random.ts';
import { makeOld } from '../client/zookeeper-3.5.fixture.ts';

/**
 * How the server handles persistent watches: as the newest, or as one before 3.6, whose refusal may get lost with the
 * connection.
 */
const VERSIONS = ['newest', 'refuses persistent watches', 'hangs up over persistent watches'] as const;
const HANGING_MS = 10_000;

export interface SurroundingsOptions {
  readonly seed: number;
  /** A clock other than the client's. */
  readonly clock: Clock;
  readonly transport: Transport;
  /** The server's name in the simulated network. */
  readonly host: string;
}

export class ClientSurroundings implements Transport {
  /** Counts the situations that occurred. */
  readonly marks = new Map<string, number>();
  /** Requests of the client that an old server cannot handle. */
  readonly violations: string[] = [];
  readonly #options: SurroundingsOptions;
  readonly #draws: Draws;
  readonly #version: (typeof VERSIONS)[number];
  #lookUps = 0;
  /** The index of the server's real address among the dead ones. */
  #address = 0;

  constructor(options: SurroundingsOptions) {
    this.#options = options;
    this.#draws = new Draws(options.seed, 'surroundings');
    this.#version = VERSIONS[this.#draws.between([0, VERSIONS.length - 1], 0)] ?? 'newest';
  }

  /** From now on the server has another address. */
  move(): void {
    this.#address = (this.#address + 1) % 5;
  }

  resolve(_host: string, done: (result: Error | readonly string[]) => void): void {
    const lookUp = ++this.#lookUps;
    const addresses = Array.from({ length: this.#draws.between([1, 4], 1, lookUp) }, (_, i) => `10.0.1.${i}`);
    addresses.splice(this.#draws.between([0, addresses.length], 2, lookUp), 0, `10.0.0.${this.#address}`);
    if (this.#draws.chance(0.15, 3, lookUp)) return this.#mark('a look-up that hangs');
    const fails = this.#draws.chance(0.2, 4, lookUp);
    this.#mark(fails ? 'a look-up that fails' : 'several addresses');
    const delayMs = this.#draws.between([0, 50], 5, lookUp);
    this.#options.clock.after(delayMs, () => done(fails ? new Error('ENOTFOUND') : addresses));
  }

  connect({ host, port }: HostAddress, handler: ConnectionHandler): Connection {
    const { transport, clock } = this.#options;
    if (host === `10.0.0.${this.#address}`) {
      const connection = transport.connect({ host: this.#options.host, port }, handler);
      let write = (bytes: Uint8Array) => {
        // The first write is the connect request.
        connection.write(bytes);
        write = (requests) => this.#send(connection, handler, requests);
      };
      return { write: (bytes) => write(bytes), close: () => connection.close() };
    }
    let isOver = false;
    const isSilent = this.#draws.chance(0.3, 6, this.#lookUps);
    this.#mark(isSilent ? 'an address that is silent' : 'an address that refuses');
    const end = () => {
      if (!isOver) handler.onClose(new Error(`ECONNREFUSED ${host}:${port}`));
    };
    const timer = clock.after(isSilent ? HANGING_MS : 1, end);
    return {
      write: () => undefined,
      close: () => {
        isOver = true;
        timer.cancel();
      },
    };
  }

  /** The client writes whole frames. */
  #send(connection: Connection, handler: ConnectionHandler, bytes: Uint8Array): void {
    const frames = Buffer.from(bytes);
    for (let at = 0; at < frames.length; at += 4 + frames.readInt32BE(at)) {
      const type = frames.readInt32BE(at + 8);
      if (type === OpCode.multi) this.#checkMulti(frames.subarray(at + 12, at + 4 + frames.readInt32BE(at)));
      const request = frames.subarray(at + 4, at + 4 + frames.readInt32BE(at));
      if (this.#version === 'newest' || makeOld(request) === undefined) continue;
      this.#mark(`a server that ${this.#version}`);
      if (this.#version === 'hangs up over persistent watches') {
        connection.write(frames.subarray(0, at));
        connection.close();
        return void this.#options.clock.after(0, () => handler.onClose(undefined));
      }
    }
    connection.write(frames);
  }

  /** Members before 3.7.2 and 3.8.2 skip a whole transaction with a create2 in it. */
  #checkMulti(body: Buffer): void {
    const operationTypes = operations.multi.request.read(new JuteReader(body)).map(({ type }) => type);
    if (operationTypes.includes(OpCode.create2)) this.violations.push('a transaction with create2');
    this.#mark('a transaction');
  }

  #mark(name: string): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + 1);
  }
}
