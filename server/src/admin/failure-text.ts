import { isError } from 'zookeeper-protocol-ts/internal';

/** Describes what a word, a command or a handler has thrown. Never throws, whatever the value is. */
export function failureText(thrown: unknown): string {
  try {
    return String(isError(thrown) ? thrown.message : thrown);
  } catch {
    // For example, an object without a prototype.
    return 'a value that has no text was thrown';
  }
}
