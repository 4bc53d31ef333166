// @ts-check
/** Which pages the site has, and where. `docs/README.md` decides: the sidebar and `llms.txt` follow it. */
import { dirname, join } from 'node:path/posix';
import { read } from '../package/files.js';

export const CONTENTS = 'docs/README.md';

/** @type {Record<string, string>} */
const RENAMED = { 'README.md': 'index.md', 'CHANGELOG.md': 'changelog.md', [CONTENTS]: 'contents.md' };

/**
 * Where the site has a file of the repository. One that is no page or picture is shown as code.
 * @param {string} file
 */
export const placeOf = (file) =>
  RENAMED[file] ?? (file.startsWith('docs/') ? file.slice('docs/'.length) : `${file.replaceAll('.', '-')}.md`);

/**
 * A page begins with its title and a paragraph.
 * @param {string} file
 */
export function partsOf(file) {
  const [heading = '', paragraph = ''] = read(file).split('\n\n');
  const summary = paragraph.startsWith('#') ? '' : toPlainText(paragraph);
  return { title: toPlainText(heading.slice('# '.length)), summary };
}

/** @param {string} markdown */
const toPlainText = (markdown) =>
  markdown
    .replace(/\[([^\]]+)\]\([^)]+\)/g, '$1')
    .replace(/[`*]|\b_|_\b/g, '')
    .replaceAll('\n', ' ');

export const SECTIONS = read(CONTENTS)
  .split(/^#+ /m)
  .map((section) => ({
    title: section.slice(0, section.indexOf('\n')),
    files: [...section.matchAll(/\]\(([^)]+\.md)\)/g)].map(([, link = '']) => join(dirname(CONTENTS), link)),
  }))
  .filter(({ files }) => files.length > 0);
