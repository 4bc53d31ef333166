/**
 * Connections for a thread whose event loop has stopped. A worker thread holds the sockets, and only passes bytes on.
 * Unlike a child process, it needs no `node` on the machine, trusts the same CAs, and keeps the secrets in this process.
 */
import { createRequire } from 'node:module';
import type { PeerCertificate } from 'node:tls';
import type { MessagePort, Worker } from 'node:worker_threads';
import type { Transport } from '../session/ports.ts';
import type { TlsOptions } from '../transport/tls-options.ts';
import { withServerName } from '../transport/tls-transport.ts';
import type { BlockingLoop } from './blocking-loop.ts';

/** Loaded on demand: few exits need it. */
const loadThreads = (): typeof import('node:worker_threads') => createRequire('/')('node:worker_threads');

/** Text, so that no bundler changes it or leaves it behind. Each connection has a port, on which `null` means its end. */
const PROGRAM = `
require('node:worker_threads').parentPort.on('message', ({ port, address, tls, leavesName }) => {
  if (leavesName) tls.checkServerIdentity = () => undefined;
  const socket = require(tls ? 'node:tls' : 'node:net').connect({ ...tls, ...address }).setNoDelay();
  port.postMessage('dials');
  socket.on(tls ? 'secureConnect' : 'connect', () => port.postMessage({ peer: tls && socket.getPeerCertificate(true) }));
  socket.on('data', (bytes) => port.postMessage({ bytes }));
  socket.on('error', () => undefined).on('close', () => port.postMessage(null));
  port.on('message', (bytes) => (bytes === null ? socket.destroySoon() : socket.write(bytes)));
});`;

type Report = { readonly peer: PeerCertificate | undefined } | { readonly bytes: Uint8Array } | 'dials' | null;

export class ThreadSockets {
  /** When the thread began to dial, or a connection last opened or received bytes. On the loop's clock. */
  heardAt = -Infinity;
  readonly #loop: BlockingLoop;
  #worker: Worker | undefined;

  constructor(loop: BlockingLoop) {
    this.#loop = loop;
  }

  /** Its `connect` throws if Node allows no thread, or if the options can't be copied to one. */
  transport(tls: TlsOptions | undefined): Transport {
    return {
      connect: (address, handler) => {
        // A function can't be copied. It runs here, before the first byte is written.
        const { checkServerIdentity, ...options } = tls === undefined ? {} : withServerName(tls, address.host);
        const isRefused = (peer: PeerCertificate | undefined): boolean =>
          peer !== undefined &&
          options.rejectUnauthorized !== false &&
          Boolean(checkServerIdentity?.(options.servername || address.host, withBuffers(peer)));
        const port = this.#open({ address, tls: tls && options, leavesName: checkServerIdentity !== undefined });
        const { receiveMessageOnPort } = loadThreads();
        const stop = this.#loop.poll(() => {
          const report: Report | undefined = receiveMessageOnPort(port)?.message;
          if (report === undefined) return;
          // The first dial shows that the thread runs. Later ones show only that no server is there.
          const isProgress = report === 'dials' ? !Number.isFinite(this.heardAt) : report !== null;
          if (isProgress) this.heardAt = this.#loop.clock.now();
          if (report === 'dials') return;
          if (report !== null && 'bytes' in report) return handler.onBytes(report.bytes);
          if (report !== null && !isRefused(report.peer)) return handler.onOpen();
          close();
          handler.onClose(undefined);
        });
        const close = (): void => {
          stop();
          port.postMessage(null);
        };
        return { write: (bytes) => port.postMessage(bytes), close };
      },
    };
  }

  #open(request: object): MessagePort {
    const { MessageChannel, Worker } = loadThreads();
    const { port1, port2: port } = new MessageChannel();
    // Without the program's flags, it loads none of their modules. Its own streams leave those of the process as they are.
    const { NODE_OPTIONS: _, ...env } = process.env;
    this.#worker ??= new Worker(PROGRAM, { eval: true, execArgv: [], env, stdout: true, stderr: true });
    this.#worker.postMessage({ ...request, port }, [port]);
    return port1;
  }
}

/** The copy of a `Buffer` from another thread is a plain `Uint8Array`. */
function withBuffers(peer: PeerCertificate): PeerCertificate {
  return { ...peer, raw: Buffer.from(peer.raw), ...(peer.pubkey && { pubkey: Buffer.from(peer.pubkey) }) };
}
