/**
 * A copy of a value that a recipe keeps, and stores later: its caller may change the original meanwhile. It copies bytes,
 * dates, lists and plain objects. Instances of other classes stay as they are, because a copy would lack their private state.
 */
export function snapshot<T>(value: T): T {
  // Each copy has the type of its original.
  return (typeof value === 'object' && value !== null ? copy(value, new Map()) : value) as T;
}

/** @param copies by their originals, so that a cycle ends */
function copy(value: unknown, copies: Map<object, object>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.isBuffer(value) ? Buffer.from(value) : value.slice();
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === Date.prototype) return new Date(value as Date);
  // Only the `Object.prototype` of some realm has no prototype.
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null;
  if (!isPlain && !Array.isArray(value)) return value;
  const known = copies.get(value);
  if (known !== undefined) return known;
  const made: object = Array.isArray(value) ? [...value] : { ...value };
  copies.set(value, made);
  for (const [key, field] of Object.entries(made)) Reflect.set(made, key, copy(field, copies));
  return made;
}
