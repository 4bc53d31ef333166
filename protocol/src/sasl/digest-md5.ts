/**
 * DIGEST-MD5 (RFC 2831) with `qop=auth`, as ZooKeeper uses it: an empty token, a challenge, a response, and the server's own proof.
 * All state belongs to one exchange (ZOOKEEPER-4839). No error contains a password, a nonce or a hash.
 */
import type { SaslClientMechanism, SaslServerMechanism, SaslStep } from './mechanism.ts';

/** Where a mechanism runs, and what it needs of the machine. */
export interface SaslEnvironment {
  /** `quorum`: both ports between servers. */
  readonly port: 'client' | 'quorum';
  md5(bytes: Uint8Array): Uint8Array;
  randomBytes(count: number): Uint8Array;
}

const NAMES = {
  client: { realm: 'zk-sasl-md5', uri: 'zookeeper/zk-sasl-md5' },
  quorum: { realm: 'zk-quorum-sasl-md5', uri: 'zookeeper-quorum/zk-quorum-sasl-md5' },
} as const;
const NONCE_BYTES = 30;
const NONCE_COUNT = '00000001';
/** RFC 2831, 2.1.2. */
const TOKEN_BYTES_MAX = 4096;

interface Account {
  readonly username: string;
  readonly password: string;
}

export function digestMd5Client({ username, password }: Account, environment: SaslEnvironment): SaslClientMechanism {
  const names = NAMES[environment.port];
  function* exchange(): Generator<SaslStep, SaslStep, Uint8Array> {
    const challenge = readDirectives(yield { complete: false });
    const [nonce, realm = names.realm] = [required(challenge, 'nonce'), challenge.get('realm')];
    const cnonce = newNonce(environment);
    const proofs = toProofs({ username, password, realm, nonce, cnonce, authzid: username }, environment);
    const token = Buffer.from(
      `charset=utf-8,username=${quote(username)},realm=${quote(realm)},nonce=${quote(nonce)},nc=${NONCE_COUNT},` +
        `cnonce="${cnonce}",digest-uri="${names.uri}",maxbuf=65536,response=${proofs.client},qop=auth,authzid=${quote(username)}`,
    );
    const proof = required(readDirectives(yield { token, complete: false }), 'rspauth');
    if (!areEqual(proofs.server, proof)) throw new Error('the server did not prove that it knows the password');
    return { complete: true };
  }
  return { initiate: () => toExchange(exchange()) };
}

/** @param users the password of each user. An empty one admits nobody: it is usually a template without its value */
export function digestMd5Server(
  users: Readonly<Record<string, string>>,
  environment: SaslEnvironment,
): SaslServerMechanism {
  const { realm, uri } = NAMES[environment.port];
  const passwords = new Map(Object.entries(users));
  function* exchange(): Generator<SaslStep, SaslStep, Uint8Array> {
    const nonce = newNonce(environment);
    const token = Buffer.from(`realm="${realm}",nonce="${nonce}",charset=utf-8,algorithm=md5-sess`);
    const response = readDirectives(yield { token, complete: false });
    if (!response.has('qop')) response.set('qop', 'auth');
    for (const [name, value] of Object.entries({ realm, nonce, nc: NONCE_COUNT, 'digest-uri': uri, qop: 'auth' })) {
      if (required(response, name) !== value) throw new Error(`the DIGEST-MD5 response has a wrong ${name}`);
    }
    const [username, cnonce, authzid] = [
      required(response, 'username'),
      required(response, 'cnonce'),
      response.get('authzid'),
    ];
    const password = passwords.get(username);
    // An unknown user costs the same time as a wrong password.
    const proofs = toProofs({ username, password: password ?? '', realm, nonce, cnonce, authzid }, environment);
    const isRight = areEqual(proofs.client, required(response, 'response'));
    const user = `user ${JSON.stringify(username.slice(0, 100))}`;
    if (password === undefined) throw new Error(`unknown ${user}`);
    if (password === '') throw new Error(`${user} has an empty password, which admits nobody`);
    if (!isRight) throw new Error(`wrong password of ${user}`);
    if (environment.port === 'quorum' && (authzid ?? username) !== username)
      throw new Error(`${user} asks to act as another user`);
    return { token: Buffer.from(`rspauth=${proofs.server}`), complete: true, peerName: username };
  }
  return { accept: () => toExchange(exchange()) };
}

/** Both sides ignore the token of their first step, as a generator does. */
const toExchange = (steps: Generator<SaslStep, SaslStep, Uint8Array>) => ({
  step: (token: Uint8Array) => steps.next(token).value,
});

const newNonce = (environment: SaslEnvironment): string =>
  Buffer.from(environment.randomBytes(NONCE_BYTES)).toString('base64');

/** `response` and `rspauth` (RFC 2831, 2.1.2.1 and 2.1.3). */
function toProofs(
  inputs: Account & { realm: string; nonce: string; cnonce: string; authzid: string | undefined },
  environment: SaslEnvironment,
): { client: string; server: string } {
  const { username, password, realm, nonce, cnonce, authzid } = inputs;
  const hash = (...parts: Uint8Array[]): Buffer => Buffer.from(environment.md5(Buffer.concat(parts)));
  const hex = (text: string): string => hash(Buffer.from(text)).toString('hex');
  const secret = hash(Buffer.concat([username, ':', realm, ':', password].map(toLatin1IfPossible)));
  const key = hash(secret, Buffer.from(`:${nonce}:${cnonce}${authzid === undefined ? '' : `:${authzid}`}`)).toString(
    'hex',
  );
  const { uri } = NAMES[environment.port];
  const proof = (method: string): string =>
    hex([key, nonce, NONCE_COUNT, cnonce, 'auth', hex(`${method}:${uri}`)].join(':'));
  return { client: proof('AUTHENTICATE'), server: proof('') };
}

const toLatin1IfPossible = (text: string): Buffer =>
  Buffer.from(text, /[\u0100-\uffff]/.test(text) ? 'utf8' : 'latin1');

/** Takes the same time wherever the two differ. */
function areEqual(expected: string, given: string): boolean {
  let difference = expected.length ^ given.length;
  for (let index = 0; index < expected.length; index++)
    difference |= expected.charCodeAt(index) ^ given.charCodeAt(index);
  return difference === 0;
}

const quote = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`;

/** Reads `name=value,name="value"`. */
function readDirectives(token: Uint8Array): Map<string, string> {
  if (token.length > TOKEN_BYTES_MAX) throw new Error(`a DIGEST-MD5 token of ${token.length} bytes is too long`);
  const text = Buffer.from(token).toString();
  const pattern = /[\s,]*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s",]+))\s*(?:,[\s,]*|$)/sy;
  const directives = new Map<string, string>();
  while (pattern.lastIndex < text.length) {
    const [, name, quoted = '', plain] = pattern.exec(text) ?? [];
    if (name === undefined) throw new Error('the token is not DIGEST-MD5: does the peer use another mechanism?');
    if (directives.has(name.toLowerCase())) throw new Error('the DIGEST-MD5 token repeats a directive');
    directives.set(name.toLowerCase(), plain ?? quoted.replace(/\\(.)/gs, '$1'));
  }
  return directives;
}

function required(directives: ReadonlyMap<string, string>, name: string): string {
  const value = directives.get(name);
  if (value === undefined) throw new Error(`the DIGEST-MD5 token has no ${name}`);
  return value;
}
