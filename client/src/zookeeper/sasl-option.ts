/** The option `sasl`. Nonces come from the system, because `Ports.random` may be predictable. */
import { createHash, randomBytes } from 'node:crypto';
import {
  problemOfCredentials,
  type SaslClientMechanism,
  type SaslCredentials,
  toClientMechanism,
} from 'zookeeper-protocol-ts';
import { InvalidArgumentError } from '../errors.ts';
import { checkOptions } from '../usage-warnings.ts';

const OPTIONS = new Set(['mechanism', 'username', 'password', 'provider', 'login', 'serverPrincipal']);

/** @throws InvalidArgumentError */
export function toSaslMechanism(sasl: SaslCredentials | undefined): SaslClientMechanism | undefined {
  if (sasl === undefined) return undefined;
  const problem = problemOfCredentials(sasl);
  if (problem !== undefined) throw new InvalidArgumentError('sasl', problem);
  checkOptions('the option sasl', sasl, OPTIONS);
  return toClientMechanism(sasl, {
    port: 'client',
    md5: (bytes) => createHash('md5').update(bytes).digest(),
    randomBytes,
  });
}
