/** Chromium from the PATH or from `CHROMIUM`. It can reach only the loopback, also as `shop.test`. The page is the one that `npm run build` made. */
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { afterAll, expect, onTestFinished } from 'vitest';

const executablePath =
  process.env.CHROMIUM ??
  (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'chromium'))
    .find(existsSync) ??
  '';

export const hasNoBrowser = executablePath === '';
if (hasNoBrowser) console.warn("skipped: no chromium on the PATH: install Debian's package, or set CHROMIUM");

const args = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-proxy-server',
  '--host-resolver-rules=MAP shop.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
];

let browser: Promise<Browser> | undefined;
afterAll(async () => (await browser)?.close());

/** The test fails if the page throws, violates its security policy, or requests another origin. */
export async function openPage(url: string, options: BrowserContextOptions = {}): Promise<Page> {
  browser ??= chromium.launch({ executablePath, args });
  const context = await (await browser).newContext({ viewport: { width: 1280, height: 800 }, ...options });
  context.setDefaultTimeout(120_000);
  const page = await context.newPage();
  const faults: string[] = [];
  page.on('pageerror', (error) => faults.push(String(error.stack)));
  page.on('console', (message) => /Content Security|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on('request', (request) => new URL(request.url()).origin !== new URL(url).origin && faults.push(request.url()));
  onTestFinished(async () => {
    await context.close();
    expect(faults).toEqual([]);
  });
  await page.goto(url);
  return page;
}

/** Waits for a text. All white space counts as one blank. */
export async function shows(where: Locator, text: string | RegExp): Promise<void> {
  await expect.poll(async () => (await where.allInnerTexts()).join(' ').replace(/\s+/g, ' ')).toMatch(text);
}

export const card = (page: Page, path: string): Locator => page.locator(`article[aria-label="${path}"]`);

export const press = (where: Page | Locator, name: string): Promise<void> =>
  where.getByRole('button', { name, exact: true }).click();

export const visit = (page: Page, view: string): Promise<unknown> => page.goto(new URL(`#/${view}`, page.url()).href);
