// @ts-check
/**
 * Fills `site/pages` for VitePress: the README, all that its links reach, and the API reference.
 * `public/` there has each page as plain Markdown too, for `llms.txt`.
 */
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { basename, dirname, extname, join, relative } from 'node:path/posix';
import { read, toFile, write } from '../package/files.js';
import { writeApiReference } from './api/write.js';
import { partsOf, placeOf, SECTIONS } from './contents.js';
import { drawDiagrams } from './diagrams.js';

const PAGES = 'site/pages';
const ENTRY_POINTS = 'docs/reference/api.md';
/** Code comes first, so that nothing in it counts as a link. */
const CODE_OR_LINK = /^```.*?^```|`[^`]+`|\]\((?!https?:)([^)#]+)/gms;

export async function writePages() {
  rmSync(toFile(PAGES), { recursive: true, force: true });
  await writeApiReference(toFile(`${PAGES}/api`));
  cpSync(toFile(`${PAGES}/api`), toFile(`${PAGES}/public/api`), { recursive: true });
  for (const folder of ['images', 'public/images'])
    cpSync(toFile('docs/images'), toFile(`${PAGES}/${folder}`), { recursive: true });

  const files = new Set(['README.md']);
  for (const file of files) {
    const page = placeOf(file);
    let text = toMarkdown(file).replace(CODE_OR_LINK, (code, link) => {
      if (link === undefined) return code;
      const target = join(dirname(file), link);
      if (!target.startsWith('docs/images/')) files.add(target);
      return `](./${relative(dirname(page), placeOf(target))}`;
    });
    if (file === ENTRY_POINTS) text = linkNames(text);
    write(`${PAGES}/public/${page}`, text);
    // The start page has the README's title and first paragraph in its own layout.
    if (file === 'README.md') text = `---\n${read('site/start-page.yml')}---\n\n${text.slice(text.indexOf('## '))}`;
    write(`${PAGES}/${page}`, await drawDiagrams(text));
  }
  write(`${PAGES}/public/llms.txt`, toLlmsText());
}

/** @param {string} file */
const toMarkdown = (file) =>
  file.endsWith('.md') ? read(file) : `# ${file}\n\n\`\`\`${extname(file).slice(1)}\n${read(file)}\`\`\`\n`;

/**
 * Links entry points and their names to the API reference. A name belongs to the entry point that stands last before it.
 * @param {string} text
 */
function linkNames(text) {
  const pages = readdirSync(toFile(`${PAGES}/api`), { recursive: true, encoding: 'utf8' }).map((page) =>
    page.replaceAll('\\', '/'),
  );
  let entry = '';
  return text.replace(/`([^`]+)`/g, (code, name) => {
    const index = pages.find((page) => page === `${name}/index.md`);
    if (index !== undefined) entry = name;
    const page = index ?? pages.find((each) => dirname(dirname(each)) === entry && basename(each, '.md') === name);
    return page === undefined ? code : `[${code}](../api/${page})`;
  });
}

/** The format is that of llmstxt.org. Its links are relative, because the site doesn't know its address. */
function toLlmsText() {
  const { title, summary } = partsOf('README.md');
  const sections = SECTIONS.map(({ title, files }) => `## ${title}\n\n${files.map(toItem).join('')}`);
  return [`# ${title}\n`, `> ${summary}\n`, 'Begin with [the overview](index.md).\n', ...sections].join('\n');
}

/** @param {string} file */
function toItem(file) {
  const { title, summary } = partsOf(file);
  return `- [${title}](${placeOf(file)})${summary && `: ${summary}`}\n`;
}
