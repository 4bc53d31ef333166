/** A name is public only if an entry point lists it, and then it stays for good. So each addition shows in a review. */
import { expect, it } from 'vitest';
import { read } from '../../../package/files.js';
import { entryPointsOf } from '../../../package/manifests.js';

const LIST = /export (type )?\{([^}]*)\} from '[^']+';|export \* from '([^']+)';/g;
const COMMENT = /\/\*[\s\S]*?\*\/|\/\/.*/g;

const entryPoints = ['package', 'client', 'recipes', 'server', 'protocol'].flatMap(entryPointsOf);
const published = entryPoints.filter(({ name }) => !name.endsWith('/internal'));

function namesOf(source: string): string[] {
  const text = read(source).replace(COMMENT, (comment) => (comment.includes('@deprecated') ? '@ ' : ''));
  return [...text.matchAll(LIST)]
    .flatMap(([, allTypes, list, everything]) => {
      if (everything !== undefined) return `* of ${everything}`;
      return (list.match(/[^,\s][^,]*/g) ?? []).map((item) => {
        const words = item.trim().split(/\s+/);
        const isType = allTypes !== undefined || words.includes('type');
        return `${words.at(-1)}${isType ? ' (type)' : ''}${words.includes('@') ? ' (deprecated)' : ''}`;
      });
    })
    .sort();
}

it('each entry point only lists names, or passes on another entry point', () => {
  const isClosed = (_list, _type, _names, everything) =>
    everything === undefined || published.some(({ name }) => name === everything) ? '' : everything;
  const rests = entryPoints.map(({ source }) => [
    source,
    read(source).replace(COMMENT, '').replace(LIST, isClosed).replace("import './node-version.ts';", '').trim(),
  ]);
  expect(rests.filter(([, rest]) => rest !== '')).toEqual([]);
});

// After a deliberate addition: npx vitest run public-names --update
it('package/public-names.txt lists the public names', async () => {
  const lines = published.flatMap(({ name, source }) => [name, ...namesOf(source).map((each) => `  ${each}`)]);
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('../../../package/public-names.txt');
});
