import { createServer, type Server as HttpServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { shareClasses, toError } from 'zookeeper-protocol-ts/internal';
import { commandLinks, prepareCommand, runCommand } from '../admin/commands.ts';
import { failureText } from '../admin/failure-text.ts';
import { toJson } from '../admin/json.ts';
import { PROMETHEUS_CONTENT_TYPE, prometheusText } from '../admin/prometheus.ts';
import { whyNotReady } from '../admin/readiness.ts';
import type { ServerView } from '../admin/server-view.ts';
import { type AdminServerConfig, isAnyAddress, type PrometheusConfig } from '../config/config.ts';
import { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Address, RunLog } from '../ports.ts';
import { mayRun, ONLY_LOCAL } from './http/command-access.ts';
import { uncontained } from './http/containment.ts';
import { endAsFailed } from './http/failed-request.ts';
import * as realTimers from './time/real-timers.ts';
import type { VolumeReader } from './volume-reader.ts';

/**
 * The HTTP endpoints for admin commands and Prometheus metrics (Apache ZooKeeper's `JettyAdminServer` and
 * `PrometheusMetricsProvider`). They accept plain GET requests, and `admin/` produces the responses.
 *
 * As in Apache ZooKeeper, there is no login. `http/command-access.ts` decides who may run which command.
 * Responses contain no znode data. The exceptions are `snapshot` and `restore`, in `backup-http.ts`.
 */

/** The AdminServer's port or the metrics port can't be opened. */
export class AdminServerError extends Error {
  override readonly name = 'AdminServerError';
  readonly code = 'ADMIN_SERVER';
  /** The key of zoo.cfg that sets the port. */
  readonly key: string;

  constructor(key: string, what: string, cause: unknown, advice?: string) {
    super(`${what} can't be started: ${toError(cause).message}${advice === undefined ? '' : `; ${advice}`}`, { cause });
    this.key = key;
  }
}

shareClasses({ AdminServerError });

interface Logging {
  /** Gets the errors of requests and of the port. None of them ends the server. */
  readonly runLog?: RunLog;
}

/** Serves the commands until it is closed. @throws AdminServerError */
export async function startAdminServer(
  config: AdminServerConfig & Logging,
  view: () => ServerView,
  https?: HttpsGate,
  intercept?: Intercept,
): Promise<HttpEndpoint> {
  const { commandUrl } = config;
  const route: Route = async ({ pathname, searchParams }, request) => {
    if (pathname === commandUrl || pathname === `${commandUrl}/`) {
      return { contentType: 'text/html; charset=utf-8', body: commandLinks(commandUrl) };
    }
    if (pathname === READY_PATH) return readiness(view());
    if (!pathname.startsWith(`${commandUrl}/`)) return undefined;
    const name = pathname.slice(commandUrl.length + 1);
    if (!mayRun(name, request, config))
      return { status: 403, contentType: 'application/json', body: toJson({ command: name, error: ONLY_LOCAL }) };
    await new Promise<void>((resolve) => prepareCommand(name, view(), resolve));
    return { contentType: 'application/json', body: runCommand(name, new Map(searchParams), view()) };
  };
  try {
    return await HttpEndpoint.listen(config, route, https, intercept);
  } catch (error) {
    const advice = 'set admin.serverPort, or admin.enableServer=false';
    throw new AdminServerError('admin.serverPort', `the AdminServer on ${config.host}:${config.port}`, error, advice);
  }
}

/** Serves the metrics until it is closed. @throws AdminServerError */
export async function startPrometheus(
  config: PrometheusConfig &
    Logging & { readonly volumes: VolumeReader; readonly moreMetrics: (view: ServerView) => string },
  view: () => ServerView,
  https?: HttpsGate,
): Promise<HttpEndpoint> {
  const metrics = async (): Promise<Answer> => {
    const volumes = await config.volumes.read();
    const shown = view();
    return {
      contentType: PROMETHEUS_CONTENT_TYPE,
      body: prometheusText(shown, { withProcess: config.withProcess, volumes }) + config.moreMetrics(shown),
    };
  };
  const route: Route = ({ pathname }) => {
    if (pathname === READY_PATH) return readiness(view());
    return pathname === '/metrics' ? metrics() : undefined;
  };
  try {
    return await HttpEndpoint.listen({ ...config, idleTimeoutMs: PROMETHEUS_IDLE_MS }, route, https);
  } catch (error) {
    throw new AdminServerError(
      `metricsProvider.${https ? 'httpsPort' : 'httpPort'}`,
      `the metrics on ${config.host}:${config.port}`,
      error,
    );
  }
}

const READY_PATH = '/ready';

/** For load balancers and Kubernetes, which read only the status. The commands answer 200 even without a quorum. */
function readiness(view: ServerView): Answer {
  const reason = whyNotReady(view);
  return reason === undefined
    ? { contentType: 'text/plain', body: `ready: ${view.mode}\n` }
    : { status: 503, contentType: 'text/plain', body: `not ready: ${reason}\n` };
}

const PROMETHEUS_IDLE_MS = 30_000;

/** Connections at a time; more are closed at once. */
const CONNECTIONS_MAX = 100;

interface Answer {
  /** Default: 200. */
  readonly status?: number;
  readonly contentType: string;
  readonly body: string;
}

/** Returns the response for a URL, or undefined for 404. */
type Route = (url: URL, request: IncomingMessage) => Answer | undefined | Promise<Answer | undefined>;

/** Sees each request before the route. Returns true if it answers the request itself. */
export type Intercept = (request: IncomingMessage, response: ServerResponse) => boolean;

/** One listening port of HTTP. */
export class HttpEndpoint {
  readonly address: Address;
  readonly #server: HttpServer;

  private constructor(server: HttpServer, address: Address) {
    this.#server = server;
    this.address = address;
  }

  static listen(
    { host, port, idleTimeoutMs, runLog }: Address & Logging & { readonly idleTimeoutMs: number },
    route: Route,
    https?: HttpsGate,
    intercept?: Intercept,
  ): Promise<HttpEndpoint> {
    // For Node as for Apache ZooKeeper, 0 is no limit.
    const timeouts = {
      keepAliveTimeout: idleTimeoutMs,
      // Node's limit for a whole request can't exempt an upload: see `setDeadline`.
      requestTimeout: 0,
      headersTimeout: idleTimeoutMs,
      // By default, Node checks these timeouts only every 30 seconds.
      ...(idleTimeoutMs === 0 ? {} : { connectionsCheckingInterval: Math.ceil(idleTimeoutMs / 2) }),
    };
    const server = createServer(timeouts);
    const admitted = https && putBehind(https, server);
    const failures = runLog && new RateLimitedLog(runLog);
    const report = (what: string, thrown: unknown): void =>
      failures?.refused('http', `${what} failed: ${failureText(thrown)}`, realTimers.monotonicMs());
    const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      if (admitted?.has(request.socket) === false) return void request.socket.destroy();
      if ('encrypted' in request.socket)
        response.setHeader('Strict-Transport-Security', 'max-age=86400; includeSubDomains');
      if (idleTimeoutMs > 0) setDeadline(request, idleTimeoutMs);
      if (intercept?.(request, response)) return;
      await respond(request, response, route);
    };
    server.on('request', (request, response) => {
      // A handler may have served this connection before, and a restore starts a new core from here.
      uncontained(() =>
        serve(request, response).catch((thrown) => {
          report(`the request for ${request.url?.split('?')[0]}`, thrown);
          endAsFailed(response, 'the request');
        }),
      );
    });
    server.maxConnections = CONNECTIONS_MAX;
    return new Promise((resolve, reject) => {
      server.on('error', (error) => (server.listening ? report('accepting an HTTP connection', error) : reject(error)));
      server.listen({ port, ...(isAnyAddress(host) ? {} : { host }) }, () => {
        const bound = server.address();
        const address =
          bound !== null && typeof bound === 'object' ? { host: bound.address, port: bound.port } : { host, port };
        resolve(new HttpEndpoint(server, address));
      });
    });
  }

  /** Ends the connections, answered or not. */
  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}

/** Cancels the deadline of a request. */
const deadlines = new WeakMap<IncomingMessage, () => void>();

/** Closes the connection unless the request's body arrives in time. */
function setDeadline(request: IncomingMessage, ms: number): void {
  const { socket, headers } = request;
  if (headers['content-length'] === undefined && headers['transfer-encoding'] === undefined) return;
  const timer = realTimers.setTimeout(() => request.complete || socket.destroy(), ms).unref();
  const cancel = (): void => {
    realTimers.clearTimeout(timer);
    socket.off('close', cancel);
  };
  socket.once('close', cancel);
  request.once('end', cancel);
  deadlines.set(request, cancel);
}

/** Lets the body of an authorized request take any time. */
export const liftDeadline = (request: IncomingMessage): void => deadlines.get(request)?.();

/** Runs the TLS handshake on a new connection, and calls `serve` if the peer is admitted. */
export type HttpsGate = (socket: Socket, serve: (socket: Socket) => void) => void;

/** Unlike `node:https`, this can serve both protocols on one port. @returns the sockets that passed the gate */
function putBehind(gate: HttpsGate, server: HttpServer): WeakSet<Socket> {
  const admitted = new WeakSet<Socket>();
  const listeners = server.listeners('connection');
  server.removeAllListeners('connection').on('connection', (socket) => {
    socket.allowHalfOpen = false;
    gate(socket, (opened) => {
      admitted.add(opened);
      for (const listener of listeners) listener.call(server, opened);
    });
  });
  return admitted;
}

async function respond(request: IncomingMessage, response: ServerResponse, route: Route): Promise<void> {
  // Discard the body. An unread body would block the connection's next request.
  request.resume();
  if (request.method !== 'GET' && request.method !== 'HEAD') {
    return end(response, 405, { contentType: 'text/plain', body: `${request.method} is not allowed\n` });
  }
  const url = URL.canParse(request.url ?? '', 'http://admin') ? new URL(request.url ?? '', 'http://admin') : undefined;
  if (url === undefined) return end(response, 400, { contentType: 'text/plain', body: 'not a URL\n' });
  const answer = await route(url, request);
  if (answer === undefined) return end(response, 404, { contentType: 'text/plain', body: 'nothing is here\n' });
  end(response, answer.status ?? 200, answer);
}

function end(response: ServerResponse, status: number, { contentType, body }: Answer): void {
  response.writeHead(status, { 'Content-Type': contentType, 'Content-Length': Buffer.byteLength(body) });
  response.end(body);
}
