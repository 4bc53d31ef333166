// @ts-check
/** Draws Mermaid's diagrams during the build, so that readers don't load Mermaid. The style sheet shows one of two themes. */
import mermaid from 'mermaid';

/** @param {string} page Markdown */
export async function drawDiagrams(page) {
  let drawn = page;
  for (const [block, source = ''] of page.matchAll(/^```mermaid\n(.*?)^```/gms)) {
    const images = (await toImage(source, 'default')) + (await toImage(source, 'dark'));
    drawn = drawn.replace(block, () => `<div class="diagram">${images}</div>`);
  }
  return drawn;
}

/**
 * @param {string} source
 * @param {'default' | 'dark'} theme
 */
async function toImage(source, theme) {
  const title = /accTitle: (.*)/.exec(source)?.[1];
  if (title === undefined) throw new Error(`Add a line "accTitle: …", which describes this diagram:\n${source}`);
  mermaid.initialize({ theme });
  const { svg } = await mermaid.render('diagram', source);
  const width = Math.ceil(Number(/viewBox="\S+ \S+ (\S+)/.exec(svg)?.[1]));
  const address = `data:image/svg+xml;base64,${Buffer.from(svg).toString('base64')}`;
  return `<img class="theme-${theme}" width="${width}" alt="${title.replaceAll('"', '&quot;')}" src="${address}">`;
}
