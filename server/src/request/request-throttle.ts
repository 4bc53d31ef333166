import { OpCode } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';
import type { Origin, Request } from './request.ts';

/** The throttle's settings, named as in `ServerConfig`. */
export interface RequestThrottleLimits {
  /** At this many outstanding requests, new ones wait; 0 is off. */
  readonly requestThrottleMaxRequests: number;
  /** Whether stale requests are dropped. */
  readonly requestThrottleDropStale: boolean;
  /** A request is stale when its connection has gone. */
  readonly staleConnectionCheck: boolean;
  /** A request is stale when it is older than its session's timeout. */
  readonly staleLatencyCheck: boolean;
  /** A request that waited longer is refused; 0 is off. */
  readonly throttledOpWaitMs: Millis;
}

/** The connection of a request, as the throttle sees it. */
export interface ThrottledOrigin extends Origin {
  readonly isClosed: boolean;
  readonly sessionTimeoutMs: Millis;
}

/**
 * Decides which requests must wait, and which are no longer worth executing (Apache ZooKeeper's `RequestThrottler` and
 * `Request.isStale`). Apache ZooKeeper polls every `request_throttle_stall_time`. Here a request continues as soon as
 * there is room.
 */
export class RequestThrottle {
  readonly #limits: RequestThrottleLimits;

  constructor(limits: RequestThrottleLimits) {
    this.#limits = limits;
  }

  get isOn(): boolean {
    return this.#limits.requestThrottleMaxRequests > 0;
  }

  /** Whether the limit is reached. This can't deadlock: an admitted request never waits for a throttled one. */
  isFull(inProcess: number): boolean {
    return this.isOn && inProcess >= this.#limits.requestThrottleMaxRequests;
  }

  /** Whether a stale request is dropped rather than executed. */
  get dropsStale(): boolean {
    return this.isOn && this.#limits.requestThrottleDropStale;
  }

  /** Whether the client no longer awaits the reply. closeSession and the server's own requests are never stale. */
  isStale({ origin, type, arrivedAt }: Request<ThrottledOrigin>, now: Millis): boolean {
    if (origin === undefined || type === OpCode.closeSession) return false;
    const { staleConnectionCheck, staleLatencyCheck } = this.#limits;
    if (staleConnectionCheck && origin.isClosed) return true;
    return staleLatencyCheck && now - arrivedAt > origin.sessionTimeoutMs;
  }

  /** Whether the request is too old to execute. It still gets an error reply, in session order. */
  isTooLate({ type, arrivedAt }: Request, now: Millis): boolean {
    const { throttledOpWaitMs } = this.#limits;
    if (throttledOpWaitMs === 0 || type === OpCode.ping || type === OpCode.closeSession) return false;
    return now - arrivedAt > throttledOpWaitMs;
  }
}
