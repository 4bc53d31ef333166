import { printable } from 'zookeeper-protocol-ts/internal';
import { Decimal } from './decimal.ts';

/** A value of an answer. Session ids are `bigint`: they don't fit a double, and are written as exact integers. */
export type Json =
  null | boolean | number | bigint | string | Decimal | readonly Json[] | JsonObject | ReadonlyMap<string, Json>;

/** Use a `Map` for numeric keys, because an object would reorder them. */
export interface JsonObject {
  readonly [name: string]: Json;
}

/** Formats JSON like Apache ZooKeeper (Jackson's default pretty printer): two-space indent, arrays inline. */
export function toJson(value: Json, level = 0): string {
  if (value === null) return 'null';
  if (value instanceof Decimal || typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object') return literal(value);
  if (isArray(value)) {
    return value.length === 0 ? '[ ]' : `[ ${value.map((element) => toJson(element, level)).join(', ')} ]`;
  }
  const entries: (readonly [string, Json])[] = value instanceof Map ? [...value] : Object.entries(value);
  if (entries.length === 0) return '{ }';
  const indent = '  '.repeat(level);
  const fields = entries.map(([name, field]) => `${indent}  ${literal(name)} : ${toJson(field, level + 1)}`);
  return `{\n${fields.join(',\n')}\n${indent}}`;
}

/** `JSON.stringify` leaves DEL, C1 and direction marks as they are. */
const literal = (value: string | number | boolean): string => printable(JSON.stringify(value));

/** `Array.isArray` doesn't tell a readonly array from the other objects. */
const isArray = (value: object): value is readonly Json[] => Array.isArray(value);
