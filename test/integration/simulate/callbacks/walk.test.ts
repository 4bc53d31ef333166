/** Walks every place where we call a program's code through every way in which that code can go wrong. */
import { describe, expect, it, vi } from 'vitest';
import { type Cell, failAssertion, walk } from './cell.fixture.ts';
import { checkNotSubscribed, compareWithPromise, ENDS } from './observable-cell.fixture.ts';
import { BEHAVIOURS, WITHOUT } from './place.fixture.ts';
import { publishedCallbacks } from './published-callbacks.fixture.ts';
import { PLACES, WITHOUT_ROW } from './table.fixture.ts';

// Each simulation would list the errors that it has provoked.
vi.spyOn(console, 'warn').mockImplementation(() => undefined);

describe.each(PLACES.map((place) => [place.name, place] as const))('%s', (_name, place) => {
  const without = { ...WITHOUT[place.kind], ...place.without };
  const cells = BEHAVIOURS.filter((behaviour) => without[behaviour] === undefined).flatMap((behaviour) =>
    [1, 5].map((instances) => ({ place, behaviour, instances })),
  );
  const isShort = ({ behaviour, instances }: Cell) => behaviour === 'throws' && instances === 1;

  it('is reported by name when it throws', () => walk(cells.filter(isShort)));

  it('fails the simulation when an assertion fails in it', { tags: ['long'] }, () =>
    expect(failAssertion(place)).rejects.toThrow(
      /^seed 1 fails: an assertion fails in i0.*: the check\n.*cell\.fixture/,
    ),
  );

  it('is not repeated without end or in silence, whatever it does', { tags: ['long'] }, () =>
    walk(cells.filter((cell) => !isShort(cell))),
  );

  const ends = ENDS.filter((end) => place.observable === 'runs' || end !== 'comes after the signal');
  if (place.observable !== undefined) {
    for (const end of ends) {
      const tags = end === 'never ends' ? [] : ['long'];
      it(`runs a returned Observable that ${end}`, { tags }, () => compareWithPromise(place, end));
    }
  } else if (place.kind === 'work' || place.kind === 'listener') {
    it('does not subscribe to a returned Observable', { tags: ['long'] }, () => checkNotSubscribed(place));
  }
});

it('the table has every function that the published types take, and no other', () => {
  const published = [...publishedCallbacks()];
  const covered = PLACES.flatMap(({ covers }) => covers);
  const exceptions = Object.values(WITHOUT_ROW);
  expect(published.filter((name) => !covered.includes(name) && !exceptions.some((each) => each.test(name)))).toEqual(
    [],
  );
  expect(covered.filter((name) => !published.includes(name))).toEqual([]);
  expect(exceptions.filter((each) => !published.some((name) => each.test(name)))).toEqual([]);
});
