/** What jobs and ticks store of an error. */

/** What is stored of the error that ended an attempt. Long texts are cut. */
export interface JobFailure {
  readonly name: string;
  readonly message: string;
  readonly stack?: string | undefined;
}

/** In UTF-16 units. JSON needs at most six bytes for one, and a record must still fit into a request. */
const TEXT_MAX = { name: 100, message: 1_000, stack: 3_000 };

/** A job may throw anything, even an object whose getters throw. */
export function toFailure(error: unknown): JobFailure {
  try {
    const { name, message, stack } = Object(error) as Partial<Record<keyof JobFailure, unknown>>;
    return {
      name: typeof name === 'string' ? name.slice(0, TEXT_MAX.name) : 'Error',
      message: (typeof message === 'string' ? message : textOfThrown(error)).slice(0, TEXT_MAX.message),
      stack: typeof stack === 'string' ? stack.slice(0, TEXT_MAX.stack) : undefined,
    };
  } catch {
    return { name: 'Error', message: `a thrown ${typeof error} that has no text` };
  }
}

const textOfThrown = (error: unknown): string => (typeof error === 'object' ? JSON.stringify(error) : String(error));
