/** The errors that have failed no run, counted by kind. A test that passes beside a thousand of them may prove little. */
import { printable } from 'zookeeper-protocol-ts/internal';

const KINDS_SHOWN = 5;
const TEXT_LENGTH_MAX = 200;
/** Numbers and ids differ between errors of one kind. */
const VARYING = /[\da-f-]*\d[\da-f-]*/gi;

const shorten = (text: string): string =>
  printable(text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text);

export class BackgroundErrors {
  readonly #kinds = new Map<string, { readonly example: string; count: number }>();

  /** @param kind the same for errors that count together, apart from its numbers */
  add(kind: string, example: string, count = 1): void {
    const key = kind.slice(0, TEXT_LENGTH_MAX).replace(VARYING, '#');
    const known = this.#kinds.get(key) ?? { example, count: 0 };
    known.count += count;
    this.#kinds.set(key, known);
  }

  addAll(others: BackgroundErrors): void {
    for (const [kind, { example, count }] of others.#kinds) this.add(kind, example, count);
  }

  /** The most frequent kinds, each with its first error. Undefined if there was none. */
  describe(): string | undefined {
    const kinds = [...this.#kinds.values()].sort((a, b) => b.count - a.count);
    if (kinds.length === 0) return undefined;
    const total = kinds.reduce((sum, { count }) => sum + count, 0);
    const hidden = kinds.length - KINDS_SHOWN;
    return [
      `the test passes, with ${total} ${total === 1 ? 'error' : 'errors'} in the background:`,
      ...kinds.slice(0, KINDS_SHOWN).map(({ example, count }) => `${`${count}`.padStart(7)} × ${shorten(example)}`),
      ...(hidden > 0 ? [`          and ${hidden} more ${hidden === 1 ? 'kind' : 'kinds'}`] : []),
    ].join('\n');
  }
}
