/** The common interface of schema libraries (https://standardschema.dev, version 1), as far as we use it. */
import { describeIssues, isPromise, type SchemaIssue } from 'zookeeper-client-ts/internal';
import { mayBeIgnored } from '../lifecycle/error-events.ts';

/** A schema of zod (3.24 or later), valibot, arktype, yup (1.7 or later) or another library. `T` is the type of its output. */
export interface StandardSchema<T> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Validation<T> | Promise<Validation<T>>;
    readonly types?: { readonly output: T } | undefined;
  };
}

type Validation<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

export const isStandardSchema = <T>(given: StandardSchema<T> | object | undefined): given is StandardSchema<T> =>
  typeof Object(given)['~standard']?.validate === 'function';

const BE_SYNCHRONOUS =
  "Serializers are synchronous: use checks that return at once. If the library's standard interface always returns a " +
  'promise, pass its synchronous parser: json((value) => …)';

/** The schema's output. @throws TypeError that names the fields, and has the schema's `issues` */
export function validate<T>(schema: StandardSchema<T>, value: unknown): T {
  const result = isYup(schema) ? validateWithYup(schema, value) : schema['~standard'].validate(value);
  if (isPromise(result)) {
    mayBeIgnored(Promise.resolve(result));
    // zod also answers with a promise if a refinement or a transform throws.
    throw new TypeError(`the schema is asynchronous, or one of its functions threw. ${BE_SYNCHRONOUS}`);
  }
  if (result.issues === undefined) return result.value;
  throw Object.assign(new TypeError(describeIssues(result.issues)), { issues: result.issues });
}

/** Its standard interface always returns a promise, whatever the schema checks. */
interface YupSchema<T> extends StandardSchema<T> {
  validateSync(value: unknown, options: { readonly abortEarly: boolean }): T;
}

interface YupError {
  readonly name: string;
  readonly message: string;
  /** Such as `items[0].id`. */
  readonly path?: string;
  readonly inner?: readonly YupError[];
}

const isYup = <T>(schema: StandardSchema<T>): schema is YupSchema<T> =>
  'validateSync' in schema && Object(schema['~standard']).vendor === 'yup';

function validateWithYup<T>(schema: YupSchema<T>, value: unknown): Validation<T> {
  try {
    return { value: schema.validateSync(value, { abortEarly: false }) };
  } catch (cause) {
    const error: YupError = Object(cause);
    if (error.name === 'ValidationError') return { issues: (error.inner?.length ? error.inner : [error]).map(toIssue) };
    // yup has no class or code for this error.
    if (!/returned a Promise/.test(error.message)) throw cause;
    throw new TypeError(
      'a test of the schema is asynchronous. Serializers are synchronous: use checks that return at once',
      { cause },
    );
  }
}

const toIssue = ({ message, path }: YupError): SchemaIssue => ({ message, path: path?.match(/[^.[\]"]+/g) ?? [] });
