/**
 * Recognizes errors from any realm. Test runners such as jest run modules in their own realm, where Node's errors fail
 * `instanceof Error`.
 */

export const isError = (thrown: unknown): thrown is Error =>
  thrown instanceof Error || (typeof thrown === 'object' && thrown !== null && 'name' in thrown && 'message' in thrown);

/** The error itself, or a new one whose cause is what was thrown. */
export const toError = (thrown: unknown, message = String(thrown)): Error =>
  isError(thrown) ? thrown : new Error(message, { cause: thrown });

/** The system's code (`ENOENT`) or one of ours (`MARSHALLING_ERROR`); undefined for what has none. */
export const codeOf = (thrown: unknown): unknown => (isError(thrown) && 'code' in thrown ? thrown.code : undefined);

/** The errors that an `AggregateError` stands for; none for any other. */
export const errorsIn = (error: Error): readonly Error[] =>
  'errors' in error && Array.isArray(error.errors) ? error.errors.map((each) => toError(each)) : [];
