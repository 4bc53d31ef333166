/** The options with which each connection logs in. Nonces come from the system, because `Ports.random` may be predictable. */
import { createHash, randomBytes } from 'node:crypto';
import {
  problemOfCredentials,
  type SaslClientMechanism,
  type SaslCredentials,
  toClientMechanism,
} from 'zookeeper-protocol-ts/internal';
import { checkOptions } from '../checks/option-checks.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import type { Identity, Login } from '../session/connection-login.ts';
import type { Transport } from '../session/ports.ts';
import { askingTransport, type Renewable } from '../transport/asking-transport.ts';
import type { Report } from './report-option.ts';

const OPTIONS = new Set(['mechanism', 'username', 'password', 'provider', 'login', 'serverPrincipal']);

/** The option of `ZooKeeper` for the framework's `authorization`, if that comes from functions. */
export const IDENTITIES: unique symbol = Symbol('identities');

export interface LoginOptions {
  readonly sasl?: Renewable<SaslCredentials> | undefined;
  readonly [IDENTITIES]?: (() => Promise<readonly Identity[]>) | undefined;
}

/**
 * The login of a session, and a transport that renews it before each connection.
 * @param onFailure receives what a function throws, once until it has succeeded again
 * @throws InvalidArgumentError
 */
export function toLogin(
  { sasl, [IDENTITIES]: identities }: LoginOptions,
  plain: Transport,
  onFailure: Report,
): [Login, Transport] {
  const login: Login = { sasl: undefined, identities: [], isRenewed: false };
  let transport = plain;
  const renew = (option: string, ask: () => Promise<Partial<Login>>): void => {
    const inner = transport;
    let hasFailed = false;
    login.isRenewed = true;
    transport = askingTransport(inner, {
      option,
      async ask() {
        try {
          const answer = await ask();
          hasFailed = false;
          return answer;
        } catch (error) {
          if (!hasFailed) onFailure(error, { line: `the function of the option ${option} failed` });
          hasFailed = true;
          throw error;
        }
      },
      connect: (answer, ...args) => {
        Object.assign(login, answer);
        return inner.connect(...args);
      },
    });
  };
  if (typeof sasl === 'function') renew('sasl', async () => ({ sasl: toSaslMechanism(await sasl()) }));
  else if (sasl !== undefined) login.sasl = toSaslMechanism(sasl);
  if (identities !== undefined) renew('authorization', async () => ({ identities: await identities() }));
  return [login, transport];
}

/** @throws InvalidArgumentError */
export function toSaslMechanism(sasl: SaslCredentials): SaslClientMechanism {
  const problem = problemOfCredentials(sasl);
  if (problem !== undefined) throw new InvalidArgumentError('sasl', problem);
  checkOptions('the option sasl', sasl, OPTIONS);
  const mechanism = toClientMechanism(sasl, {
    port: 'client',
    md5: (bytes) => createHash('md5').update(bytes).digest(),
    randomBytes,
  });
  if (sasl.mechanism === 'DIGEST-MD5') digestMechanisms.add(mechanism);
  return mechanism;
}

const digestMechanisms = new WeakSet<SaslClientMechanism>();

/** Whether a mechanism is known to need no event loop. */
export const isSynchronous = (mechanism: SaslClientMechanism): boolean => digestMechanisms.has(mechanism);
