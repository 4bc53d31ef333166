import { describe, expect, it } from 'vitest';
import { AsyncScopes } from './async-scopes.ts';

const valuesIn = (scopes: AsyncScopes<string>): string[] => {
  const values: string[] = [];
  scopes.find((value) => void values.push(value) ?? false);
  return values;
};

describe('a scope that begins after the one around it has ended', () => {
  /** Runs `next` in the context of an ended scope. */
  const afterScope = <T>(run: (work: () => void) => Promise<void>, next: () => Promise<T>): Promise<T> =>
    new Promise((resolve) => {
      const ended: Promise<void> = run(() => queueMicrotask(() => resolve(ended.then(next))));
    });

  it('is still inside the open scopes beyond that', async () => {
    const scopes = new AsyncScopes<string>();
    const inner = () => scopes.run('inner', () => valuesIn(scopes));
    const found = await scopes.run('outer', () => afterScope((work) => scopes.run('ended', work), inner));
    expect(found).toEqual(['inner', 'outer']);
  });

  it('is inside it again, if it recurs', async () => {
    const scopes = new AsyncScopes<string>();
    const recurring = scopes.recurring('recurring');
    const inner = () =>
      scopes.run('inner', async () => {
        const [before, end] = [valuesIn(scopes), Promise.withResolvers<void>()];
        const again = recurring(() => end.promise);
        const during = valuesIn(scopes);
        end.resolve();
        await again;
        return [before, during];
      });
    expect(await afterScope(recurring, inner)).toEqual([['inner'], ['inner', 'recurring']]);
  });
});
