import { createConnection, type Socket } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { ALL_ADDRESSES } from '../config/config.ts';
import type { Address, Closeable, Stream, StreamHandler } from '../ports.ts';
import { TcpNetwork } from './tcp.ts';
import { isWine } from './wine.fixture.ts';

const opened: (Closeable | Socket)[] = [];
afterEach(() => {
  for (const each of opened.splice(0)) 'destroy' in each ? each.destroy() : each.close();
});

function listen(host: string, onStream: (stream: Stream) => StreamHandler): Promise<Address> {
  return new Promise((resolve, reject) => {
    const handler = { onListening: resolve, onFailure: reject, onStream };
    opened.push(new TcpNetwork().listen({ host, port: 0 }, handler));
  });
}

function dial(host: string, port: number): Socket {
  const socket = createConnection({ host, port });
  opened.push(socket);
  socket.on('error', () => undefined);
  return socket;
}

const silent: StreamHandler = { onBytes: () => undefined, onDrain: () => undefined, onClose: () => undefined };

describe('TcpNetwork', () => {
  test('names an IPv4 client by its IPv4 address, also where it listens on all addresses', async () => {
    const remote = new Promise<Address>((resolve) => {
      void listen(ALL_ADDRESSES, (stream) => {
        resolve(stream.remote);
        return silent;
      }).then((address) => dial('127.0.0.1', address.port));
    });
    expect((await remote).host).toBe('127.0.0.1');
  });

  test('sends what one turn writes in one piece', async () => {
    const address = await listen('127.0.0.1', (stream) => {
      for (const piece of ['a', 'b', 'c']) stream.write(Buffer.from(piece));
      return silent;
    });
    const first = await new Promise<Buffer>((resolve) => dial('127.0.0.1', address.port).once('data', resolve));
    expect(first.toString()).toBe('abc');
  });

  test('counts the bytes of a turn as queued, and reports when they have left', async () => {
    const queued: number[] = [];
    const address = await listen('127.0.0.1', (stream) => {
      stream.write(Buffer.from('abc'));
      queued.push(stream.queuedBytes);
      return { ...silent, onDrain: () => queued.push(stream.queuedBytes) };
    });
    dial('127.0.0.1', address.port);
    await expect.poll(() => queued, { timeout: 10_000 }).toEqual([3, 0]);
  });

  test('sends what is written first before the last bytes of a stream that is closed in the same turn', async () => {
    const streams: Stream[] = [];
    const address = await listen('127.0.0.1', (stream) => {
      streams.push(stream);
      return silent;
    });
    const sockets = [dial('127.0.0.1', address.port), dial('127.0.0.1', address.port)];
    await expect.poll(() => streams.length).toBe(2);
    const portsInOrder: (number | undefined)[] = [];
    const arrived = sockets.map(
      (socket) =>
        new Promise<void>((resolve) => socket.once('data', () => resolve(void portsInOrder.push(socket.localPort)))),
    );
    const [first, second] = streams;
    first?.write(Buffer.from('commit'));
    second?.write(Buffer.from('answer'));
    second?.close();
    await Promise.all(arrived);
    expect(portsInOrder).toEqual([first?.remote.port, second?.remote.port]);
  });

  test('sends what is written to a stream that is dialled only for that', async () => {
    const received = new Promise<string>((resolve) => {
      const onStream = () => ({ ...silent, onBytes: (bytes: Uint8Array) => resolve(Buffer.from(bytes).toString()) });
      void listen('127.0.0.1', onStream).then((address) => {
        new TcpNetwork().dial(address, {
          onOpened: (stream) => {
            stream.write(Buffer.from('call me back'));
            stream.close();
            return undefined;
          },
          onFailure: ({ message }) => resolve(message),
        });
      });
    });
    expect(await received).toBe('call me back');
  });

  test('reports a connection that its client resets', async ({ skip }) => {
    skip(isWine, 'Wine reports a reset as an orderly end');
    let socket: Socket | undefined;
    const error = new Promise<Error | undefined>((resolve) => {
      void listen('127.0.0.1', () => ({ ...silent, onBytes: () => socket?.resetAndDestroy(), onClose: resolve })).then(
        (address) => {
          socket = dial('127.0.0.1', address.port);
          socket.write('x');
        },
      );
    });
    expect(await error).toMatchObject({ code: 'ECONNRESET' });
  });

  test('gets the last reply to a client that keeps writing while the server closes', async () => {
    const reply = Buffer.alloc(300_000, 'r');
    const address = await listen('127.0.0.1', (stream) => ({
      ...silent,
      onBytes: () => {
        stream.pause();
        stream.write(reply);
        stream.close();
      },
    }));
    const socket = dial('127.0.0.1', address.port);
    socket.write(Buffer.alloc(200_000));
    let received = 0;
    await new Promise((resolve) => socket.on('data', (bytes) => (received += bytes.length)).on('close', resolve));
    expect(received).toBe(reply.length);
  });
});
