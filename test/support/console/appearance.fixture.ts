/// <reference lib="dom" />
import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';

/** `CONSOLE_SCREENSHOTS=FOLDER` keeps the pictures there. */
export const folder = process.env.CONSOLE_SCREENSHOTS;

export const shoot = (page: Page, name: string, { fullPage = false } = {}) =>
  page.screenshot({
    path: `${folder ?? 'node_modules/.cache/screenshots'}/console-${name}.png`,
    caret: 'initial',
    fullPage,
  });

/** With axe, in light and dark, at the widths of a phone and of a large screen. */
export async function checkAccessibility(page: Page, name: string): Promise<void> {
  if (await page.evaluate(() => !('axe' in window))) await page.evaluate(axe.source);
  for (const width of [400, 2000]) {
    await page.setViewportSize({ width, height: 900 });
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme });
      const found = await page.evaluate(async () => {
        const checking = (Reflect.get(window, 'axe') as typeof axe).run({
          preload: false,
          resultTypes: ['violations'],
        });
        // The check takes many turns. Updates wait for it, because it misjudges elements that are removed meanwhile.
        const { json } = Response.prototype;
        Response.prototype.json = function () {
          return checking.then(() => json.call(this));
        };
        const { violations } = await checking;
        Response.prototype.json = json;
        const faults = violations.flatMap(({ id, nodes }) =>
          nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
        );
        return { faults, scrollsSideways: document.documentElement.scrollWidth > innerWidth };
      });
      if (folder !== undefined && process.env.CONSOLE_ALL_LOOKS === '1')
        await shoot(page, `${name}-${colorScheme}-${width}`, { fullPage: true });
      expect.soft(found, `${name}, ${colorScheme}, ${width} px`).toEqual({ faults: [], scrollsSideways: false });
    }
  }
  await page.setViewportSize({ width: 1280, height: 800 });
}
