/** Decides who may run the AdminServer's commands that have no login. */
import type { IncomingMessage } from 'node:http';
import { hostname } from 'node:os';
import type { AdminServerConfig } from '../../config/config.ts';

/** These change nothing, and show no path, session, address or setting. */
const PROBES_AND_COUNTS: ReadonlySet<string> = new Set(
  'ruok is_read_only isro monitor mntr server_stats srvr watch_summary wchs dirs last_snapshot lsnp'.split(' '),
);

const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip', 'via'];

export const ONLY_LOCAL =
  'Other machines, proxies and web pages get only probes and counts. ' +
  "Ask localhost on the server's machine. A proxy with a login needs admin.serverAddress=127.0.0.1, and must send " +
  '"Host: localhost". admin.serverAddress=0.0.0.0 opens all commands to anybody';

export function mayRun(command: string, request: IncomingMessage, config: AdminServerConfig): boolean {
  const { keepsDetailsLocal, tls, portUnification } = config;
  const hasLogin = tls !== undefined && !portUnification && (tls.clientAuth ?? 'need') === 'need';
  if (hasLogin || PROBES_AND_COUNTS.has(command)) return true;
  if (keepsDetailsLocal) return isLocal(request) && !PROXY_HEADERS.some((header) => header in request.headers);
  // An operator who has chosen a loopback address may put a proxy before it. Its headers excuse nothing: a page can send them.
  return !isLoopback(bare(config.host)) || isLocal(request);
}

/** Whether the request comes from this machine, and from no foreign page. */
function isLocal({ socket, headers }: IncomingMessage): boolean {
  const { host = 'localhost', origin } = headers;
  const [remote, local] = [bare(socket.remoteAddress ?? ''), bare(socket.localAddress ?? 'unknown')];
  // After DNS rebinding, a foreign page connects from this machine. Only its Host header reveals it.
  const name = bare(host.replace(/:\d+$/, ''));
  return (
    (isLoopback(remote) || remote === local) &&
    (isLoopback(name) || name === local || name === bare(hostname())) &&
    (origin === undefined || URL.parse(origin)?.host === host) &&
    /^(same-origin|none)$/.test(String(headers['sec-fetch-site'] ?? 'none'))
  );
}

const bare = (host: string): string => host.toLowerCase().replace(/^\[|\]$|^::ffff:/g, '');

const isLoopback = (host: string): boolean => /^(localhost|127(\.\d{1,3}){3}|::1)$/.test(host);
