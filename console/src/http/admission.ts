/** Decides from a request's connection and headers whether it may reach the console at all. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Refusal } from '../refusal.ts';

export interface Arrival {
  readonly method?: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly socket: { readonly remoteAddress?: string | undefined; readonly encrypted?: boolean };
}

export interface Visit {
  /** From a browser on this machine, without a proxy. */
  readonly isLocal: boolean;
  /** Whether the console's token admits this visitor: a local one, or any if plain HTTP is allowed. */
  readonly mayUseToken: boolean;
  /** Whether the browser uses HTTPS. */
  readonly isSecure: boolean;
  readonly address: string;
}

export const isLoopback = (host: string): boolean =>
  /^(localhost|(::ffff:)?127(\.\d{1,3}){3}|::1|\[::1\])$/i.test(host);

/** Browsers share cookies between the ports of a host. Behind a port mapping, only the Host header tells them apart. */
export const portOf = ({ headers, socket }: Pick<IncomingMessage, 'headers' | 'socket'>): string =>
  /:(\d{1,5})$/.exec(headers.host ?? '')?.[1] ?? String(socket.localPort);

const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip', 'via'];

/** @throws Refusal */
export function admit(
  { method, headers, socket }: Arrival,
  {
    publicUrl,
    allowsHttp = false,
    advice,
  }: { publicUrl?: URL | undefined; allowsHttp?: boolean | undefined; advice: string },
): Visit {
  const { remoteAddress: address = '', encrypted = false } = socket;
  const { host = '', origin } = headers;
  // After DNS rebinding, a foreign page connects from this machine. Only its Host header reveals it.
  const hasLocalName = isLoopback(host.replace(/:\d+$/, ''));
  const isForwarded = PROXY_HEADERS.some((name) => name in headers);
  const isFromProxy =
    publicUrl !== undefined &&
    isLoopback(address) &&
    (hasLocalName || host === publicUrl.host || host === publicUrl.hostname);
  const isLocal =
    isLoopback(address) && (publicUrl ? isFromProxy && isLoopback(publicUrl.hostname) : hasLocalName && !isForwarded);
  const isSecure = encrypted || (isFromProxy && publicUrl.protocol === 'https:');
  if (!isLocal && !isSecure && !allowsHttp)
    throw new Refusal(403, `Other machines, host names and proxies need HTTPS and a login. ${advice}`);
  const isOwnOrigin =
    origin === undefined || origin === publicUrl?.origin || origin === `${encrypted ? 'https' : 'http'}://${host}`;
  refuseOtherOrigins({ method, headers }, isOwnOrigin);
  return { isLocal, mayUseToken: isLocal || allowsHttp, isSecure, address };
}

/** @param isOwnOrigin what the header `Origin` says @throws Refusal */
export function refuseOtherOrigins({ method, headers }: Omit<Arrival, 'socket'>, isOwnOrigin: boolean): void {
  // A link from elsewhere may open the page. It gets only the static files, and no frame can show them.
  const isLink = method === 'GET' && headers['sec-fetch-dest'] === 'document';
  const isOwnSite = /^(same-origin|none)$/.test(String(headers['sec-fetch-site'] ?? 'none'));
  if (!isOwnOrigin || !(isOwnSite || isLink)) throw new Refusal(403, 'Requests from other origins are rejected.');
}
