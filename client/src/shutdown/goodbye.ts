/**
 * Closes sessions without the event loop, side by side.
 *
 * 1. The request goes out on the session's own connection, which needs no login. A server answers it and hangs up. Until
 *    then the process stays and reads: if it left unread bytes behind, the reset could cost the server the request.
 * 2. If that connection is absent, clogged or silent, the session is resumed on a new one, and closed there.
 *
 * What must always hold: it ends within {@link GOODBYE_MS_MAX}, and sends no secret past a custom transport, or past a
 * check of the program's TLS options. A session that it can't close expires.
 */
import type { Leaver } from '../session/session-options.ts';
import { tcpTransport } from '../transport/tcp-transport.ts';
import { copyableTlsOf } from '../transport/tls-transport.ts';
import { isSynchronous } from '../zookeeper/login-options.ts';
import { BlockingLoop } from './blocking-loop.ts';
import { StoppedSocket } from './stopped-socket.ts';
import { ThreadSockets } from './thread-sockets.ts';

/** How long the first step may take before the second begins beside it. */
const OWN_CONNECTION_MS = 250;
/** Without a sign of life on a new connection, it ends after this time. */
const SILENT_MS = 1250;
/** A busy machine needs most of that time for the thread and for TLS. So each sign of life gives it this long again. */
const NEXT_STEP_MS = 750;
const GOODBYE_MS_MAX = 2500;

/** One session's goodbye. Blocks nothing by itself: the loop drives it. */
export class Goodbye {
  isOver = false;
  readonly #leaver: Leaver;
  readonly #loop: BlockingLoop;
  readonly #sockets: ThreadSockets;
  #hasDialled = false;
  #cannotDial = false;
  /** The request is on the session's own connection, and the server has not hung up. */
  #isOnItsWay = false;

  /** Blocks the thread until each session is closed, or its time is up. */
  static sayAll(leavers: readonly Leaver[]): void {
    const loop = new BlockingLoop();
    const sockets = new ThreadSockets(loop);
    const goodbyes = leavers.map((leaver) => new Goodbye(leaver, loop, sockets));
    loop.runUntil(() => goodbyes.every(({ isOver }) => isOver));
  }

  private constructor(leaver: Leaver, loop: BlockingLoop, sockets: ThreadSockets) {
    this.#leaver = leaver;
    this.#loop = loop;
    this.#sockets = sockets;
    loop.clock.soon(() => this.#begin());
    const startedAt = loop.clock.now();
    loop.poll(() => {
      const endAt = Math.max(startedAt + SILENT_MS, sockets.heardAt + NEXT_STEP_MS);
      if (loop.clock.now() >= Math.min(endAt, startedAt + GOODBYE_MS_MAX)) this.#end();
    });
  }

  #begin(): void {
    const { connection, sendClose } = this.#leaver;
    const socket = connection && StoppedSocket.of(connection);
    // An end that has come before the request is no answer to it.
    if (socket !== undefined && (socket.isClogged || socket.drain().hasEnded))
      return this.#dial({ avoidsServer: false });
    sendClose();
    if (socket === undefined) this.#dial({ avoidsServer: false });
    else this.#awaitHangUp(socket);
  }

  #awaitHangUp(socket: StoppedSocket): void {
    let isAnswered = false;
    this.#isOnItsWay = true;
    this.#loop.clock.after(OWN_CONNECTION_MS, () => this.#dial({ avoidsServer: !isAnswered }));
    const stop = this.#loop.poll(() => {
      const { hasRead, hasEnded } = socket.drain();
      isAnswered ||= hasRead;
      if (!hasEnded) return;
      stop();
      this.#isOnItsWay = false;
      if (isAnswered || this.#cannotDial) this.#end();
      else this.#dial({ avoidsServer: false });
    });
  }

  #dial({ avoidsServer }: { readonly avoidsServer: boolean }): void {
    if (this.isOver || this.#hasDialled) return;
    this.#hasDialled = true;
    const { clock } = this.#loop;
    const { transport, isAwaited, sasl } = this.#leaver;
    const tls = copyableTlsOf(transport);
    if (!isAwaited) return this.#end();
    if (tls === undefined && transport.connect !== tcpTransport.connect) return this.#doWithoutDialling();
    const ports = { clock, transport: this.#sockets.transport(tls), random: Math.random };
    // No promise settles any more. A server that requires Kerberos refuses, and any other closes the session.
    const way = { ports, avoidsServer, sasl: sasl && isSynchronous(sasl) ? sasl : undefined };
    try {
      this.#leaver.closeAnew(way, this.#end);
    } catch {
      // Node's permissions allow no thread.
      this.#doWithoutDialling();
    }
  }

  /** A busy server may need longer to reach the request, behind many replies. */
  #doWithoutDialling(): void {
    this.#cannotDial = true;
    if (!this.#isOnItsWay) this.#end();
  }

  readonly #end = (): void => {
    this.isOver = true;
  };
}
