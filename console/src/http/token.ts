/** The secret in the console's printed address. A proxy or tunnel makes any caller look local, so locals need it. */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { portOf } from './admission.ts';

export const newToken = (): string => randomBytes(24).toString('hex');

/** Compares in constant time. An empty or blank secret matches nothing. */
export const matchesSecret = (secret: string, given: string): boolean =>
  secret.trim() !== '' && timingSafeEqual(hash(secret), hash(given));

const hash = (text: string): Buffer => createHash('sha256').update(text).digest();

export class Token {
  readonly value: string;
  #singleUse = '';

  constructor(value = newToken()) {
    this.value = value;
  }

  /** A stand-in for the command line of a browser, which every user of the machine can read. It works once. */
  newSingleUse(): string {
    this.#singleUse = newToken();
    return this.#singleUse;
  }

  /** Whether the URL has `?token=` with the token or its stand-in, which is then used up. */
  takeFrom({ url = '' }: IncomingMessage): boolean {
    const given = new URLSearchParams(/\?.*/.exec(url)?.[0]).get('token') ?? '';
    if (!matchesSecret(this.#singleUse, given)) return matchesSecret(this.value, given);
    this.#singleUse = '';
    return true;
  }

  /** Whether the browser's cookie or the header `Authorization: token …` has the token. */
  isInHeadersOf(request: IncomingMessage): boolean {
    const { cookie = '', authorization = '' } = request.headers;
    // Cookies of one name may exist for several paths.
    const cookies = cookie.match(new RegExp(`(?<=(?:^|; )${cookieOf(request)}=)\\w+`, 'g')) ?? [];
    const [, header = ''] = /^(?:token|bearer) +(\w+)$/i.exec(authorization) ?? [];
    return [...cookies, header].some((given) => matchesSecret(this.value, given));
  }

  /** The cookie that keeps the token in a browser, without attributes. */
  cookieFor(request: IncomingMessage): string {
    return `${cookieOf(request)}=${this.value}`;
  }
}

const cookieOf = (request: IncomingMessage): string => `zkconsole-token-${portOf(request)}`;
