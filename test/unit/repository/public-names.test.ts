/** A name is public only if an entry point of `curator-ts` lists it. So each addition shows in a review. */
import { expect, it } from 'vitest';
import { read } from '../../../package/files.js';
import { entryPointsOf, PARTS } from '../../../package/manifests.js';

const LIST = /export (type )?\{([^}]*)\} from '[^']+';|export \* from '([^']+)';/g;
const COMMENT = /\/\*[\s\S]*?\*\/|\/\/.*/g;

const sourceOf = new Map(PARTS.flatMap(entryPointsOf).map(({ name, source }) => [name, source]));

function namesOf(source: string): string[] {
  const text = read(source).replace(COMMENT, '');
  expect(text.replace(LIST, '').replace("import './node-version.ts';", '').trim(), `${source} only lists names`).toBe(
    '',
  );
  return [...text.matchAll(LIST)].flatMap(([, allTypes, list, everything]) => {
    if (everything !== undefined) return namesOf(sourceOf.get(everything));
    return (list.match(/[^,\s][^,]*/g) ?? []).map((item) => {
      const words = item.trim().split(/\s+/);
      return `${words.at(-1)}${allTypes !== undefined || words.includes('type') ? ' (type)' : ''}`;
    });
  });
}

// After a deliberate addition: npx vitest run public-names --update
it('package/public-names.txt lists the public names', async () => {
  const lines = entryPointsOf('package').flatMap(({ name, source }) => [
    name,
    ...namesOf(source)
      .sort()
      .map((each) => `  ${each}`),
  ]);
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('../../../package/public-names.txt');
});
