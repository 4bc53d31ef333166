// @ts-check
import { defineConfig } from 'vitepress';
import { manifestOf } from '../../package/manifests.js';
import { partsOf, placeOf, SECTIONS } from '../contents.js';

const { name, description, version } = manifestOf('.');

export default defineConfig({
  title: name,
  description,
  // One build then works below any path.
  base: './',
  srcDir: 'pages',
  srcExclude: ['public/**'],
  outDir: 'dist',
  cacheDir: 'node_modules/.cache/vitepress',
  // Without an icon, browsers ask for one outside the site's path.
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // The search index is one large file, which loads with the first search.
  vite: { build: { chunkSizeWarningLimit: 3_000 } },

  // The pages are written for GitHub, and must mean the same here.
  markdown: {
    attrs: false,
    anchor: {
      slugify: (heading) =>
        heading
          .toLowerCase()
          .replace(/[^\p{L}\p{N} _-]/gu, '')
          .replaceAll(' ', '-'),
    },
    config(markdown) {
      // The theme has a style only for fenced code.
      markdown.core.ruler.push('indented-code', ({ tokens }) => {
        for (const token of tokens) if (token.type === 'code_block') token.type = 'fence';
      });
    },
  },

  themeConfig: {
    nav: [
      { text: 'Manual', link: '/contents' },
      { text: 'API', link: '/reference/api', activeMatch: '^/api/' },
      { text: version, link: '/changelog' },
    ],
    sidebar: SECTIONS.map(({ title, files }, index) => ({
      text: title,
      collapsed: index > 1,
      items: files.map((file) => ({ text: partsOf(file).title, link: `/${placeOf(file)}` })),
    })),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        // Headings such as "Parameters" would each be a result. Their text counts for the method above them.
        _render: (text, page, markdown) =>
          markdown.renderAsync(page.relativePath.startsWith('api/') ? text.replace(/^#{4,} .*/gm, '') : text, page),
        // These functions are copied into the browser, so they must use nothing outside themselves.
        miniSearch: {
          // "nextjs" must find Next.js, and not the similar NestJS.
          options: { tokenize: (text) => text.replace(/\.js\b/gi, 'js').split(/[\s\p{P}]+/u) },
          searchOptions: {
            // The written pages rank above the API's many small ones, and a page's title above its sections.
            boostDocument: (id, _term, fields) =>
              (/^\/(start|guides)\//.test(id) ? 3 : /^\/(api|examples)\//.test(id) ? 1 : 2) *
              (String(fields?.titles) === '' ? 2 : 1),
          },
        },
      },
    },
  },

  transformPageData({ relativePath, frontmatter }) {
    // The theme would lead from a page outside the sidebar to the first one in it.
    if (!SECTIONS.some(({ files }) => files.some((file) => placeOf(file) === relativePath))) frontmatter.next = false;
  },
});
