// @module-tag long
/** The site that `npm run docs` has built, on a plain file server. `SITE_SCREENSHOTS=FOLDER` keeps pictures there. */
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { extname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { hasNoBrowser, openPage, shows } from '../../support/console/browser.fixture.ts';
import { brokenLinks, linksOf } from '../../support/manual/links.fixture.ts';
import { USER_PAGES } from '../../support/manual/pages.fixture.ts';
import { root } from '../../support/process/user.fixture.ts';

const site = join(root, 'site/dist');
if (!existsSync(site)) throw new Error('the site is not built: run `npm run docs`');
const files = new Set(readdirSync(site, { recursive: true }));
const read = (file) => readFileSync(join(site, file), 'utf8');
const ending = (extension) => [...files].filter((file) => file.endsWith(extension));
const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml' };

/** The file at that address, if the site stands below `base`. */
function fileAt({ pathname }, base) {
  const file = decodeURIComponent(pathname.replace(/\/$/, '/index.html').slice(base.length));
  return pathname.startsWith(base) && files.has(file) ? file : undefined;
}

/** The test fails if the browser asks for anything that the site lacks. */
async function serve(base) {
  const missing = [];
  const server = createServer((request, response) => {
    const file = fileAt(new URL(request.url, 'http://site'), base);
    if (file === undefined) missing.push(request.url);
    response.writeHead(file ? 200 : 404, { 'content-type': TYPES[extname(file ?? '')] ?? 'text/plain' });
    response.end(file && readFileSync(join(site, file)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
    expect(missing).toEqual([]);
  });
  return `http://127.0.0.1:${server.address().port}${base}`;
}

it('every link of every page leads to a file and its heading, and only text links leave the site', () => {
  const pages = new Map(ending('.html').map((page) => [page, read(page)]));
  expect(pages.size).toBeGreaterThan(500);
  const dead = [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<(\w+)[^<>]* (?:href|src)="(?!data:)([^"]*)"/g)].flatMap(([, tag, link]) => {
      const url = new URL(link, `http://site/base/${page}`);
      const file = fileAt(url, '/base/');
      const hasAnchor = url.hash === '' || pages.get(file)?.includes(` id="${decodeURIComponent(url.hash.slice(1))}"`);
      return (url.host === 'site' ? file && hasAnchor : tag === 'a') ? [] : `${page}: ${link}`;
    }),
  );
  expect(dead).toEqual([]);
  expect(ending('.css').filter((file) => /(url\(|@import) *["']?(https?:)?\/\//.test(read(file)))).toEqual([]);
});

it('the page for missing files loads nothing, because it is shown at any depth', () => {
  expect(read('404.html')).not.toMatch(/ (href|src)=/);
});

it('llms.txt leads to every page as Markdown, whose links work', () => {
  const listed = linksOf(site, 'llms.txt').map(({ path }) => `docs/${path}`);
  expect(listed).toEqual(expect.arrayContaining(USER_PAGES.filter((page) => /^docs\/.*\//.test(page))));
  expect(brokenLinks(site, ['llms.txt', ...ending('.md')])).toEqual([]);
});

it('each name in the tables of entry points is a link', () => {
  const names = read('reference/api.md')
    .match(/^\|.*/gm)
    .join()
    .match(/.`[^`]+`/g);
  expect(names.length).toBeGreaterThan(50);
  expect(names.filter((name) => !name.startsWith('['))).toEqual([]);
});

describe.skipIf(hasNoBrowser).each([
  { look: 'wide', base: '/', viewport: { width: 1440, height: 900 } },
  { look: 'narrow', base: '/team/manual/', viewport: { width: 390, height: 844 } },
])('$look, below $base', ({ look, base, viewport }) => {
  async function open(path) {
    const page = await openPage((await serve(base)) + path, { viewport });
    await page.waitForFunction(() => document.querySelector('#app').__vue_app__ !== undefined);
    return page;
  }

  async function fits(page, name) {
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(viewport.width);
    const folder = process.env.SITE_SCREENSHOTS;
    if (folder) await page.screenshot({ path: join(folder, `${look}-${name}.png`), animations: 'disabled' });
  }

  it('the start page leads to the four uses', async () => {
    const page = await open('');
    await fits(page, 'start');
    const guides = ['Elect a leader', 'Lock a resource', 'Run background jobs', 'Watch for changes'];
    for (const [index, title] of guides.entries()) {
      await page.locator('a.VPFeature').nth(index).click();
      await shows(page.locator('h1'), title);
      await fits(page, title);
      await page.goBack();
    }
  });

  it.each([
    ['read write lock', 'guides/locks.html#a-read-write-lock', 'Lock a resource'],
    ['fencing', 'start/concepts.html#the-fencing-token', 'Concepts'],
    ['LeaderLatch', 'guides/leader.html#leaderlatch-and-leaderselector', 'Elect a leader'],
    ['nextjs', 'guides/nextjs.html#nextjs', 'Next.js'],
    ['graceful shutdown', 'guides/shutdown.html#graceful-shutdown', 'Graceful shutdown'],
    ['ServerConfig', 'api/curator-ts/server/interfaces/ServerConfig.html#interface-serverconfig', 'ServerConfig'],
  ])('the first result for "%s" is %s', async (words, address, title) => {
    const page = await open('operate/server.html');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#localsearch-input').fill(words);
    const first = page.locator('#localsearch-list a').first();
    expect(await first.getAttribute('href')).toBe(base + address);
    await fits(page, `search ${words}`);
    await first.click();
    await shows(page.locator('h1'), title);
    await fits(page, `found ${words}`);
  });

  it('the diagrams are drawn, and follow the dark mode', async () => {
    const page = await open('start/concepts.html#the-fencing-token');
    const themes = () =>
      page.locator('.diagram img:visible').evaluateAll((all) => all.map((each) => each.naturalWidth && each.className));
    await expect.poll(themes).toEqual(Array(2).fill('theme-default'));
    await page.emulateMedia({ colorScheme: 'dark' });
    await expect.poll(themes).toEqual(Array(2).fill('theme-dark'));
    await fits(page, 'dark');
  });
});
