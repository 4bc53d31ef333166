/**
 * One instance of a service (Curator's `ServiceInstance`), as an immutable plain object. To change it, copy it:
 * `{ ...instance, enabled: false }`. The copy keeps unknown JSON members.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, nameOfKind, optionNames } from 'zookeeper-client-ts/internal';
import { checkWhole } from '../call/recipe-arguments.ts';
import { localAddress } from './local-address.ts';
import type { UriSpec, UriVariables } from './uri-spec.ts';

/**
 * How long an instance stays registered:
 * - `DYNAMIC`: as long as the process lives that registered it (an ephemeral znode).
 * - `DYNAMIC_SEQUENTIAL`: likewise; the servers append a number to its id, in the name of the znode alone.
 * - `STATIC`: until it is unregistered, or its `ServiceDiscovery` is closed; it survives the process.
 * - `PERMANENT`: until it is unregistered.
 */
export type ServiceType = 'DYNAMIC' | 'DYNAMIC_SEQUENTIAL' | 'STATIC' | 'PERMANENT';

export interface ServiceInstance<T = unknown> {
  /** The service's name. */
  readonly name: string;
  /** The instance's id, unique within the service. */
  readonly id: string;
  readonly address?: string | undefined;
  readonly port?: number | undefined;
  readonly sslPort?: number | undefined;
  /** Application data for the instance's callers. */
  readonly payload?: T | undefined;
  /**
   * For Java: the class of the payload. An object needs it where the other side expects a class of its own; a scalar
   * where it isn't String, Boolean, Integer or Double. An array is a `java.util.ArrayList` without it.
   */
  readonly payloadClass?: string | undefined;
  /** Ms since 1970. */
  readonly registrationTimeUTC: number;
  readonly serviceType: ServiceType;
  /** How to reach it; see {@link buildUri}. */
  readonly uriSpec?: UriSpec | undefined;
  /**
   * False if callers must not use the instance, including during maintenance (`ServiceDiscovery.startMaintenance`).
   * Only a serializer that is not `compatible` stores it.
   */
  readonly enabled: boolean;
  /** Members of its JSON that this version doesn't know, as they were read. */
  readonly otherMembers?: Readonly<Record<string, unknown>> | undefined;
}

/** The fields for {@link makeServiceInstance}. Only `name` is required. */
export type ServiceInstanceOptions<T> = Partial<ServiceInstance<T>> & Pick<ServiceInstance<T>, 'name'>;

const OPTIONS = optionNames<keyof ServiceInstance>({
  name: true,
  id: true,
  address: true,
  port: true,
  sslPort: true,
  payload: true,
  payloadClass: true,
  registrationTimeUTC: true,
  serviceType: true,
  uriSpec: true,
  otherMembers: true,
  enabled: 'flag',
});

/**
 * An instance with Curator's defaults: a random `id`, the first `address` of this machine that others may reach,
 * registered now, DYNAMIC, enabled.
 *
 * Give `address` on a machine with point-to-point links, which Node does not tell from others.
 * @throws InvalidArgumentError if the name or the id is not a valid znode name, or a port is invalid
 */
export function makeServiceInstance<T = unknown>(options: ServiceInstanceOptions<T>): ServiceInstance<T> {
  checkOptions('makeServiceInstance(options)', options, OPTIONS);
  const {
    id = crypto.randomUUID(),
    address = localAddress(),
    registrationTimeUTC = Date.now(),
    serviceType = 'DYNAMIC',
    enabled = true,
  } = options;
  if (typeof registrationTimeUTC !== 'number')
    throw new InvalidArgumentError(
      'registrationTimeUTC',
      `a number is needed, not ${nameOfKind(registrationTimeUTC)}: pass ms since 1970, as of Date.now()`,
    );
  const ports = { port: toPort(options.port, 'port'), sslPort: toPort(options.sslPort, 'sslPort') };
  const instance = { ...options, ...ports, id, address, registrationTimeUTC, serviceType, enabled: Boolean(enabled) };
  checkNames(instance);
  return instance;
}

/** Also accepts a string of digits, because ports often come from environment variables. */
function toPort(port: number | undefined, argument: string): number | undefined {
  if (port === undefined || port === null) return undefined;
  const given: unknown = port;
  const number = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : port;
  checkWhole(argument, number, { min: 0, max: 65_535 });
  return number;
}

/** @throws InvalidArgumentError if the name or the id is not a valid znode name */
export function checkNames({ name, id }: Pick<ServiceInstance, 'name' | 'id'>): void {
  for (const [argument, value] of [
    ['name', name],
    ['id', id],
  ] as const) {
    if (typeof value !== 'string' || value === '' || value.includes('/')) {
      throw new InvalidArgumentError(argument, `'${String(value)}' is not a valid znode name`);
    }
  }
}

/**
 * The URI of an instance, by its `uriSpec`; empty without one. Its variables are `name`, `id`, `address` (IPv6 in
 * brackets), `port`, `ssl-port`, `scheme` (`https` if there is a port for it, else `http`), `registration-time-utc`,
 * `service-type` (in lower case). The caller's `variables` take precedence.
 */
export function buildUri(instance: ServiceInstance, variables: UriVariables = {}): string {
  const { name, id, address, port, sslPort, registrationTimeUTC, serviceType, uriSpec } = instance;
  const own: UriVariables = {
    name,
    id,
    address: address?.includes(':') && !address.startsWith('[') ? `[${address}]` : address,
    port,
    'ssl-port': sslPort,
    scheme: sslPort === undefined ? 'http' : 'https',
    'registration-time-utc': registrationTimeUTC,
    'service-type': serviceType.toLowerCase(),
  };
  return uriSpec?.build({ ...own, ...variables }) ?? '';
}

/** Returns a key that identifies one registration of one instance. */
export const registrationKeyOf = ({ name, id, registrationTimeUTC }: ServiceInstance): string =>
  `${name}/${id}/${registrationTimeUTC}`;
