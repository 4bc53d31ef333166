import { ErrorCode, OpCode, shareClasses } from 'zookeeper-protocol-ts';
import { ServerFeatures } from './server-features.ts';

/** The table of features, with the methods that programs may call on it. The client itself calls none of them. */
export class PersistentWatchSupport extends ServerFeatures {
  #lastLoss: object | undefined;

  /** Whether the server is taken to refuse persistent watches. */
  isRefusedBy(server: string | undefined): boolean {
    return !this.allows(OpCode.addWatch, server);
  }

  /**
   * Records the reply code of a request for a persistent watch.
   * @returns whether the server refuses such watches
   */
  onAnswer(server: string | undefined, code: number): boolean {
    if (server !== undefined) this.onReply(OpCode.addWatch, server, code);
    return code === ErrorCode.UNIMPLEMENTED || code === ErrorCode.MARSHALLING_ERROR;
  }

  /**
   * Records that the connection ended before the reply.
   * @param loss the same object for all requests that one connection has taken along, so that they count once
   */
  onLoss(server: string | undefined, loss: object = {}): void {
    if (server === undefined || loss === this.#lastLoss) return;
    this.#lastLoss = loss;
    this.onUnanswered([OpCode.addWatch], server);
  }
}

shareClasses({ PersistentWatchSupport });
