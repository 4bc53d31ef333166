/** The options and calls in the manual's tables belong to what they are given for. */
import { describe, expect, it } from 'vitest';
import { pagesIn, proseOf, tablesOf } from '../../support/manual/pages.fixture.ts';
import { nameOf, readPublishedTypes } from '../../support/published-types.fixture.ts';

describe('each option belongs to its class or function', () => {
  const { exported, namesIn } = readPublishedTypes([
    ...['recipes/dist/prom-client', 'recipes/dist/opentelemetry'],
    ...['server/dist/testing/testing-server', 'simulator/dist/index', 'nestjs/dist/index'],
  ]);

  const strangers = (names: readonly string[], owners: readonly string[]): string[] => {
    const members = namesIn(exported.filter((declaration) => owners.includes(nameOf(declaration))));
    return [...owners, ...names].filter((name) => !members.has(name));
  };

  it('the option of another recipe is a stranger', () => {
    expect(strangers(['attempts', 'maxAttempts', 'catchUp'], ['JobQueue'])).toEqual(['maxAttempts', 'catchUp']);
  });

  /** Whose options or calls the tables of a page list. */
  const OWNERS: Record<string, readonly string[]> = {
    'docs/guides/configuration.md': ['Model'],
    'docs/guides/in-a-service.md': ['connect'],
    'docs/guides/schedules.md': ['schedule'],
    'docs/guides/simulate.md': ['simulate', 'SimulatedWorld'],
    'docs/guides/testing.md': ['TestingServer'],
    'docs/reference/client.md': ['connect'],
  };

  const listedOn = (page: string): string[] =>
    tablesOf(proseOf(page))
      .filter(([heading]) => /^(option|call)\b/.test(heading?.[0] ?? ''))
      .flatMap(([, ...rows]) => rows.flatMap(([first = '']) => first.match(/(?<=`)\w+/g) ?? []));

  it.each(Object.entries(OWNERS))('in the tables of %s', (page, owners) => {
    expect(listedOn(page)).not.toEqual([]);
    expect(strangers(listedOn(page), owners)).toEqual([]);
  });

  it('no guide has such a table without an owner', () => {
    expect(pagesIn('docs/guides').filter((page) => listedOn(page).length > 0 && !(page in OWNERS))).toEqual([]);
  });

  const symptoms = proseOf('docs/operate/on-call.md').split(/^#+ /m);

  it.each(['JobQueue', 'DistributedQueue', 'schedule'])('in what the on-call page says of %s', (owner) => {
    const names = symptoms
      .filter((section) => section.includes(`\`${owner}\``))
      .flatMap((section) => section.match(/(?<=`)[a-z][A-Za-z]*(?=`)/g) ?? []);
    expect(names).not.toEqual([]);
    expect(strangers(names, [owner, 'connect'])).toEqual([]);
  });
});
