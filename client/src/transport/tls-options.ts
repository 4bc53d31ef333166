/** The option `tls`, checked before the first connection. Node accepts several mistakes silently, such as a file name for `ca`. */
import { createRequire } from 'node:module';
import type { ConnectionOptions } from 'node:tls';
import { toError } from 'zookeeper-protocol-ts/internal';
import { checkOptions } from '../checks/option-checks.ts';
import { InvalidArgumentError } from '../errors/errors.ts';

/**
 * The options of Node's `tls.connect`, such as `ca`, `cert` and `key`. The connect string gives the address.
 *
 * The server's certificate must have the name or address in the connect string, or `servername`. Unlike in Java, the
 * address that a name resolves to doesn't count, nor does a reverse look-up. If one server's certificate is refused,
 * the client warns once and uses another server.
 *
 * Invalid options throw `InvalidArgumentError` before any connection. So does `tls` with a custom `ports.transport`.
 */
export type TlsOptions = Omit<ConnectionOptions, 'host' | 'port' | 'path' | 'socket' | 'lookup' | 'timeout'>;

/** `true` trusts Node's public CAs. A function, also an async one, is asked for each connection. */
export type ClientTls = boolean | TlsOptions | (() => TlsOptions | PromisedTls);

/**
 * Every promise fits, because all options are optional. The intersection keeps programs compiling that were written for
 * synchronous functions, and use the result as it is.
 * @inline
 */
type PromisedTls = PromiseLike<TlsOptions> & TlsOptions;

/** Loaded on demand: an import would slow down the start of every program without TLS. */
export const loadTls = (): typeof import('node:tls') => createRequire('/')('node:tls');

const NAMES: ReadonlySet<string> = new Set(
  `ALPNProtocols allowPartialTrustChain ca cert checkServerIdentity ciphers clientCertEngine crl dhparam ecdhCurve enableTrace
  honorCipherOrder key maxVersion minDHSize minVersion passphrase pfx privateKeyEngine privateKeyIdentifier pskCallback
  rejectUnauthorized requestCert requestOCSP secureContext secureOptions secureProtocol servername session sigalgs`.split(
    /\s+/,
  ),
);

/**
 * Options for `tls.connect`, with the keys and certificates parsed.
 * @throws InvalidArgumentError, which quotes no value: any of them may be a secret in the wrong place
 */
export function toConnectionOptions(tls: TlsOptions): TlsOptions {
  if (Object.prototype.toString.call(tls) !== '[object Object]') {
    throw new InvalidArgumentError('tls', 'not an object such as { ca, cert, key }');
  }
  checkOptions('tls', tls, NAMES);
  for (const name of ['ca', 'cert', 'key'] as const) checkPem(`tls.${name}`, tls[name]);
  if ((tls.cert === undefined) !== ((tls.key ?? tls.privateKeyIdentifier) === undefined)) {
    throw new InvalidArgumentError('tls', 'cert and key are needed together');
  }
  // An explicit `undefined` would replace a default of Node.
  const given = Object.entries(tls).filter(([name, value]) => NAMES.has(name) && value !== undefined);
  for (const [name, value] of given) {
    const type = TYPES[name];
    if (type !== undefined && typeof value !== type) throw new InvalidArgumentError(`tls.${name}`, `not a ${type}`);
  }
  try {
    const secureContext = tls.secureContext ?? loadTls().createSecureContext(tls);
    if (secureContext !== tls.secureContext) ownContexts.add(secureContext);
    return { ...Object.fromEntries(given), secureContext };
  } catch (error) {
    const { message } = toError(error);
    const problem = PROBLEMS.find(([pattern]) => pattern.test(message))?.[1];
    throw new InvalidArgumentError('tls', problem ?? message.replace(/ Received .*/s, ''));
  }
}

/** The contexts that say no more than the other options do. */
const ownContexts = new WeakSet<object>();

/**
 * A result of {@link toConnectionOptions} without its context, which belongs to one thread. Undefined if the program has
 * made that context, or has a `pskCallback`: without them, other servers would be trusted.
 */
export const toCopyable = ({ secureContext, ...options }: TlsOptions): TlsOptions | undefined =>
  secureContext !== undefined && ownContexts.has(secureContext) && !options.pskCallback ? options : undefined;

const TYPES: Readonly<Record<string, string>> = {
  checkServerIdentity: 'function',
  passphrase: 'string',
  rejectUnauthorized: 'boolean',
  servername: 'string',
};

const PROBLEMS: readonly (readonly [RegExp, string])[] = [
  [/bad decrypt|bad password|mac verify failure/, 'the passphrase is wrong or missing'],
  [/key values mismatch/, 'the key does not belong to the first certificate in cert'],
  [
    /Unsupported PKCS12|^unsupported$/,
    'Node cannot decrypt this pfx; convert it with keytool -importkeystore -srckeystore OLD -destkeystore NEW.p12 -deststoretype PKCS12',
  ],
];

/** An empty `ca` must fail here, because Node would trust the public CAs instead. */
function checkPem(option: string, value: TlsOptions['key']): void {
  if (value === undefined) return;
  const isPem = (each: unknown): boolean => {
    if (ArrayBuffer.isView(each))
      return Buffer.from(each.buffer, each.byteOffset, each.byteLength).includes('-----BEGIN ');
    if (typeof each === 'string') return each.includes('-----BEGIN ');
    return typeof each === 'object' && each !== null && 'pem' in each && isPem(each.pem);
  };
  const values = [value].flat();
  if (values.length === 0 || !values.every(isPem)) {
    throw new InvalidArgumentError(option, 'not PEM; pass the contents of the file, not its name');
  }
}
