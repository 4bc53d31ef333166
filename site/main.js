// @ts-check
/** `npm run docs [-- --serve]` builds the manual's site into `site/dist`. Only this command installs the site's tools. */
import { toFile, write } from '../package/files.js';
import { installIfMissing } from '../package/install.js';

const words = process.argv.slice(2);
if (words.some((word) => word !== '--serve')) {
  console.error('usage: npm run docs [-- --serve]');
  process.exit(2);
}

installIfMissing();
installIfMissing('site', "the site's tools");
const { writePages } = await import('./pages.js');
const { build } = await import('vitepress');
console.log('Building the site. This takes a minute or two.');
await writePages();
await build(toFile('site'));
// A host shows this page at any depth, where that of VitePress would not find its scripts.
write('site/dist/404.html', '<!doctype html><title>Not found</title><h1>The manual has no such page</h1>\n');

if (words.includes('--serve')) {
  // VitePress's own server would listen on all addresses.
  const { preview } = await import('vite');
  const server = await preview({ root: toFile('site'), appType: 'mpa', preview: { host: '127.0.0.1' } });
  console.log(`The manual is at ${server.resolvedUrls?.local[0]}`);
} else {
  console.log('The site is in site/dist. To read it, run: npm run docs -- --serve');
}
