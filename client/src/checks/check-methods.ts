import { InvalidArgumentError } from '../errors/errors.ts';

/** Checks that the object has these methods. */
export function checkMethods<Name extends string>(
  object: { readonly [name in Name]: unknown },
  argument: string,
  methods: readonly Name[],
): void {
  for (const method of methods) {
    if (typeof object?.[method] !== 'function') throw new InvalidArgumentError(argument, `it has no method ${method}`);
  }
}
