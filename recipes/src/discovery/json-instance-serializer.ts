/**
 * Writes instances as the same JSON as Curator's `JsonInstanceSerializer`, with members in this order and null for
 * missing values. The only difference is lower-case hex in escapes of control characters (`\u001b`):
 *
 *     {"name":…,"id":…,"address":…,"port":…,"sslPort":…,"payload":…,"registrationTimeUTC":…,"serviceType":…,
 *      "uriSpec":{"parts":[{"value":…,"variable":…},…]},"enabled":…}
 *
 *     payload = null / string / number / boolean
 *             / {"@class": class, members}         ; an object; the class may be missing
 *             / [class, value]                     ; anything else
 *
 * `enabled` is written only if the serializer is not `compatible`: older readers may refuse it. Missing means true.
 *
 * What must always hold: unknown members are written back as they were read. Integers beyond 2^53 lose digits, as with
 * any `JSON.parse`.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, optionNames, shareClasses } from 'zookeeper-client-ts/internal';
import { checkJson } from '../json/losses.ts';
import { checkWrite, json, type Serializer } from '../serializer/serializer.ts';
import type { ServiceInstance, ServiceType } from './service-instance.ts';
import { UriSpec, type UriSpecPart } from './uri-spec.ts';

/** How to write and read. */
export interface JsonInstanceSerializerOptions<T> {
  /** Validates and converts the parsed payload, and throws if it is invalid. By default nothing is validated. */
  readonly parsePayload?: ((value: unknown) => T) | undefined;
  /** Leave `enabled` out. True by default, as in Curator; an instance that is not enabled is then refused. */
  readonly compatible?: boolean | undefined;
}

const OPTIONS = optionNames<keyof JsonInstanceSerializerOptions<unknown>>({ parsePayload: true, compatible: 'flag' });

/** Converts instances to and from Curator's JSON. `deserialize` throws TypeError for data that is not an instance. */
export class JsonInstanceSerializer<T = unknown> implements Serializer<ServiceInstance<T>> {
  readonly #options: JsonInstanceSerializerOptions<T>;
  readonly #json = json<unknown>();

  constructor(options: JsonInstanceSerializerOptions<T> = {}) {
    checkOptions('new JsonInstanceSerializer(options)', options, OPTIONS);
    this.#options = options;
  }

  /** @throws InvalidArgumentError if `parsePayload` throws, or if a `compatible` serializer gets a disabled instance */
  serialize(instance: ServiceInstance<T>): Uint8Array {
    const { compatible = true } = this.#options;
    const { name, id, address, port, sslPort, registrationTimeUTC, serviceType, uriSpec, enabled } = instance;
    if (compatible && !enabled) {
      // A missing `enabled` would mean true.
      throw new InvalidArgumentError('enabled', `false can't be stored in the compatible form: ${name}/${id}`);
    }
    const data = this.#json.serialize({
      name,
      id,
      address: address ?? null,
      port: port ?? null,
      sslPort: sslPort ?? null,
      payload: toPayloadJson(instance),
      registrationTimeUTC,
      serviceType,
      uriSpec: uriSpec === undefined ? null : { parts: uriSpec.parts },
      ...(!compatible && { enabled }),
      ...instance.otherMembers,
    });
    if (this.#options.parsePayload !== undefined) checkWrite(() => this.deserialize(data));
    return data;
  }

  deserialize(data: Uint8Array): ServiceInstance<T> {
    const members = this.#json.deserialize(data);
    if (!isObject(members)) throw new TypeError('an instance must be an object');
    const { name, id, address, port, sslPort, payload, registrationTimeUTC, serviceType, uriSpec, enabled, ...others } =
      members;
    return {
      name: text('name', name),
      id: text('id', id),
      address: orNothing(address, (value) => text('address', value)),
      port: orNothing(port, (value) => whole('port', value)),
      sslPort: orNothing(sslPort, (value) => whole('sslPort', value)),
      ...this.#toPayload(payload),
      registrationTimeUTC: orNothing(registrationTimeUTC, (value) => whole('registrationTimeUTC', value)) ?? 0,
      serviceType: orNothing(serviceType, toServiceType) ?? 'DYNAMIC',
      uriSpec: orNothing(uriSpec, toUriSpec),
      enabled: orNothing(enabled, (value) => truth('enabled', value)) ?? true,
      ...(Object.keys(others).length > 0 && { otherMembers: others }),
    };
  }

  #toPayload(stored: unknown): Pick<ServiceInstance<T>, 'payload' | 'payloadClass'> {
    const { payloadClass, value } = splitPayload(stored);
    // Without `parsePayload`, trust the caller's type.
    const { parsePayload = (each: unknown) => each as T } = this.#options;
    const payload = orNothing(value, parsePayload);
    return payloadClass === undefined ? { payload } : { payload, payloadClass };
  }
}

shareClasses({ JsonInstanceSerializer });

function toPayloadJson({ payload, payloadClass }: ServiceInstance): unknown {
  if (payload === undefined || payload === null) return null;
  if (Array.isArray(payload)) return [payloadClass ?? 'java.util.ArrayList', payload];
  if (payloadClass === undefined) return payload;
  if (!isObject(payload)) return [payloadClass, payload];
  const members = { '@class': payloadClass, ...payload };
  // The spread empties a `Map` or a promise before `json()` can see it.
  if (Object.keys(members).length === 1) checkJson(payload, 'data.payload');
  return members;
}

function splitPayload(stored: unknown): { readonly payloadClass: string | undefined; readonly value: unknown } {
  if (Array.isArray(stored) && stored.length === 2 && typeof stored[0] === 'string') {
    return { payloadClass: stored[0], value: stored[1] };
  }
  if (isObject(stored) && typeof stored['@class'] === 'string') {
    const { '@class': payloadClass, ...value } = stored;
    return { payloadClass, value };
  }
  return { payloadClass: undefined, value: stored };
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const orNothing = <V>(value: unknown, read: (value: unknown) => V): V | undefined =>
  value === undefined || value === null ? undefined : read(value);

function text(member: string, value: unknown): string {
  if (typeof value !== 'string') throw new TypeError(`${member} is no string`);
  return value;
}

function whole(member: string, value: unknown): number {
  if (!Number.isSafeInteger(value)) throw new TypeError(`${member} is not a whole number`);
  return value as number; // isSafeInteger is true of numbers alone
}

function truth(member: string, value: unknown): boolean {
  if (typeof value !== 'boolean') throw new TypeError(`${member} is neither true nor false`);
  return value;
}

function toServiceType(value: unknown): ServiceType {
  switch (value) {
    case 'DYNAMIC':
    case 'DYNAMIC_SEQUENTIAL':
    case 'STATIC':
    case 'PERMANENT':
      return value;
    default:
      throw new TypeError(`serviceType is none: ${String(value)}`);
  }
}

function toUriSpec(value: unknown): UriSpec {
  if (!isObject(value) || !Array.isArray(value.parts)) throw new TypeError('uriSpec has no parts');
  return new UriSpec(value.parts.map(toPart));
}

function toPart(part: unknown): UriSpecPart {
  if (!isObject(part)) throw new TypeError('a part of uriSpec is not an object');
  return { value: text('uriSpec', part.value), variable: truth('uriSpec', part.variable) };
}
