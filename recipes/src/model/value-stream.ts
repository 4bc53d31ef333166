/** The values of a model, made from one of the client's streams. */

/** Returns the value to emit for a state, or undefined to emit nothing. Its error ends the stream. */
type Step<State, T> = (state: State) => { readonly value: T } | undefined;

const END = { done: true, value: undefined } as const;

/**
 * Each loop has its own watch and its own `start()`, and ends when the client closes. A generator would not do: its
 * `return` waits for the next value.
 */
export function valueStream<State, T>(states: AsyncIterable<State>, start: () => Step<State, T>): AsyncIterable<T> {
  return {
    [Symbol.asyncIterator]() {
      const source = states[Symbol.asyncIterator]();
      const step = start();
      const end = async () => {
        await source.return?.();
        return END;
      };
      async function pull(): Promise<IteratorResult<T, undefined>> {
        try {
          for (let state = await source.next(); !state.done; state = await source.next()) {
            const next = step(state.value);
            if (next !== undefined) return { done: false, value: next.value };
          }
        } catch (error) {
          // The caller gets the error without waiting for the watch to be removed. That never rejects.
          void end();
          throw error;
        }
        return END;
      }
      // Overlapping calls run in order, or a skipped state would give the earlier call the later value.
      let last: Promise<unknown> | undefined;
      return {
        next() {
          const result = last?.then(pull) ?? pull();
          last = result.catch(() => undefined);
          return result;
        },
        return: end,
      };
    },
  };
}
