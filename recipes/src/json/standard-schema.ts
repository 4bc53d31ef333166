/** The common interface of schema libraries (https://standardschema.dev, version 1), as far as we use it. */
import { describeIssues, isPromise, type SchemaIssue } from 'zookeeper-client-ts/internal';
import { mayBeIgnored } from '../lifecycle/error-events.ts';

/** A schema of zod (3.24 or later), valibot, arktype or another library. `T` is the type of its output. */
export interface StandardSchema<T> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Validation<T> | Promise<Validation<T>>;
    readonly types?: { readonly output: T } | undefined;
  };
}

type Validation<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

export const isStandardSchema = <T>(given: StandardSchema<T> | object | undefined): given is StandardSchema<T> =>
  typeof Object(given)['~standard']?.validate === 'function';

/** The schema's output. @throws TypeError that names the fields, and has the schema's `issues` */
export function validate<T>(schema: StandardSchema<T>, value: unknown): T {
  const result = schema['~standard'].validate(value);
  if (isPromise(result)) {
    mayBeIgnored(Promise.resolve(result));
    // zod also answers with a promise if a refinement or a transform throws.
    throw new TypeError(
      'the schema is asynchronous, or one of its functions threw. Serializers are synchronous: use checks that return at once',
    );
  }
  if (result.issues === undefined) return result.value;
  throw Object.assign(new TypeError(describeIssues(result.issues)), { issues: result.issues });
}
