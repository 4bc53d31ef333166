/** Relays between the members of an ensemble, with which one of them can be cut off from the others. */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** A member's own ports for its peers. */
export interface PeerPorts {
  readonly quorum: number;
  readonly election: number;
}

export class CutLinks {
  readonly #own: readonly PeerPorts[];
  /** By the index of the member that dials, and of the one that it wants. */
  readonly #relayed: readonly (readonly PeerPorts[])[];
  readonly #listeners: Server[] = [];
  /** Each with the members between which it runs. */
  readonly #sockets = new Map<Socket, readonly number[]>();
  #cutOff: number | undefined;

  /** @param free two ports for each pair of members, in each direction */
  constructor(own: readonly PeerPorts[], free: readonly number[]) {
    const left = [...free];
    const take = (): PeerPorts => ({ quorum: left.pop() ?? 0, election: left.pop() ?? 0 });
    this.#own = own;
    this.#relayed = own.map((_, from) => own.map((ports, to) => (from === to ? ports : take())));
  }

  /** The ports of all members, for the zoo.cfg of this one. */
  seenBy(index: number): readonly PeerPorts[] {
    return this.#relayed[index] ?? [];
  }

  async listen(): Promise<void> {
    for (const [from, row] of this.#relayed.entries()) {
      for (const [to, ports] of row.entries()) {
        if (from === to) continue;
        for (const kind of ['quorum', 'election'] as const) {
          const listener = createServer((near) => this.#relay(near, [from, to], kind));
          this.#listeners.push(listener);
          await once(listener.listen(ports[kind], '127.0.0.1'), 'listening');
        }
      }
    }
  }

  /** Nothing passes between this member and the others, not even a close. */
  cutOff(index: number): void {
    this.#cutOff = index;
  }

  /** The connections of the cut have lost bytes, so they end. */
  heal(): void {
    for (const [socket, members] of this.#sockets) if (this.#isCut(members)) socket.destroy();
    this.#cutOff = undefined;
  }

  close(): void {
    for (const listener of this.#listeners) listener.close();
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  #isCut(members: readonly number[]): boolean {
    return this.#cutOff !== undefined && members.includes(this.#cutOff);
  }

  #relay(near: Socket, members: readonly [number, number], kind: keyof PeerPorts): void {
    const [from, to] = members;
    const keep = (socket: Socket): Socket => {
      this.#sockets.set(socket, members);
      return socket
        .setNoDelay()
        .on('error', () => undefined)
        .on('close', () => this.#sockets.delete(socket));
    };
    keep(near);
    if (this.#isCut(members)) return void near.resume();
    const far = keep(connect(this.#own[to]?.[kind] ?? 0, '127.0.0.1'));
    // A voter names its own address first, and the other may dial that. All ports have five digits.
    const [named, relayed] = [this.#own[from], this.seenBy(to)[from]].map((ports) => `127.0.0.1:${ports?.election}`);
    const rename = (bytes: Buffer): Buffer =>
      kind === 'quorum' ? bytes : Buffer.from(bytes.toString('latin1').replace(`${named}`, `${relayed}`), 'latin1');
    near.on('data', (bytes: Buffer) => this.#isCut(members) || far.write(rename(bytes)));
    far.on('data', (bytes: Buffer) => this.#isCut(members) || near.write(bytes));
    near.on('close', () => this.#isCut(members) || far.end());
    far.on('close', () => this.#isCut(members) || near.end());
  }
}
