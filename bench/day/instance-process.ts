/** The process of one instance of the service. */
import assert from 'node:assert';
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { sharedNow } from '../jobs-systems.ts';
import { newJournal } from './journal.ts';
import { onRedis } from './on-redis.ts';
import { onZooKeeper } from './on-zookeeper.ts';
import { serve } from './remote.ts';
import { Service } from './service.ts';
import type { Placement, Remark, SystemName } from './system.ts';

const journal = newJournal();
const remark: Remark = (text) => journal.remarks.push({ at: sharedNow(), text: `${text}` });

/** Those of every library, so that all systems lose their connections in the same way, and need no proxy. */
const sockets = new Set<Socket>();
subscribe('net.client.socket', (message) => {
  // Node documents this shape for the channel.
  const { socket } = message as { socket: Socket };
  sockets.add(socket.once('close', () => sockets.delete(socket)));
});

let service: Service | undefined;
const started = (): Service => service ?? assert.fail('the service has not started');

const instance = {
  /** @returns the system's `leaseMs` */
  async start(name: SystemName, index: number, placement: Placement): Promise<number> {
    const system = await (name === 'redis' ? onRedis(placement, remark) : onZooKeeper(placement, remark));
    service = new Service(system, index, journal);
    await service.start();
    return system.leaseMs;
  },
  contend: () => started().contend(),
  finish: () => started().finish(),
  backlog: () => started().backlog(),
  journal: () => journal,

  /** Small enough to be polled. */
  status: () => ({
    longRuns: journal.runs.filter(({ isLong, end }) => isLong && end === undefined).map(({ kind }) => kind),
    ticks: journal.runs.filter(({ kind }) => kind === 'tick').length,
    hasLostConnection: started().hasLostConnection(),
    servedAt: Math.min(journal.callsAt.at(-1) ?? 0, journal.changesAt.at(-1) ?? 0),
  }),

  /** The server gets a reset, and the library an error, as when a load balancer drops the connection. */
  dropConnections(): void {
    assert(sockets.size > 0, 'there is no connection to drop');
    for (const socket of sockets) {
      socket.resetAndDestroy();
      socket.emit('error', Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' }));
    }
  },
};

export type Instance = typeof instance;
serve(instance);
