/** `npm run bench -- chart` draws the table below the performance page's chart, so that its figures stand only there. */
import { readFileSync, writeFileSync } from 'node:fs';

const WIDTH = 760;
const ROW_HEIGHT = 54;
const BAR_START = 130;
const BAR_LENGTH_MAX = 540;

/** Each pair of bars has its own scale, because the rates differ a thousandfold. */
export function drawChart(page: string): string {
  const [, , ...lines] =
    /(^\|.*\n)+/m
      .exec(page.slice(page.indexOf('speed.svg')))?.[0]
      .trim()
      .split('\n') ?? [];
  const pairs = lines.map((line, index) => {
    const [, measure, ours = '', peer = '', theirs = ''] = line.split('|').map((cell) => cell.trim());
    const numberIn = (cell: string): number => Number(cell.replaceAll(',', ''));
    const longest = Math.max(numberIn(ours), numberIn(theirs));
    if (!(longest > 0)) throw new Error(`this row of the performance page has no two rates: ${line}`);
    const top = 48 + index * ROW_HEIGHT;
    const bar = (y: number, name: string, rate: string, colour: string): string => {
      const length = Math.round((BAR_LENGTH_MAX * numberIn(rate)) / longest);
      return [
        `<text x="${BAR_START - 8}" y="${y + 10}" text-anchor="end">${name}</text>`,
        `<rect x="${BAR_START}" y="${y}" width="${length}" height="12" fill="${colour}"/>`,
        `<text x="${BAR_START + length + 6}" y="${y + 10}">${rate}</text>`,
      ].join('');
    };
    return [
      `<text x="${BAR_START}" y="${top}" font-weight="bold">${measure}</text>`,
      bar(top + 6, 'curator-ts', ours, '#1d64c2'),
      bar(top + 21, peer, theirs, '#9aa3ad'),
    ].join('\n');
  });
  const height = 40 + pairs.length * ROW_HEIGHT;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">
<title>Our speed beside the peers</title>
<rect width="100%" height="100%" fill="#fff"/>
<text x="${BAR_START}" y="22">Operations per second. Longer is better. Each pair has its own scale.</text>
${pairs.join('\n')}
</svg>
`;
}

export async function chart(): Promise<void> {
  const inDocs = (path: string): URL => new URL(`../../docs/${path}`, import.meta.url);
  writeFileSync(inDocs('images/speed.svg'), drawChart(readFileSync(inDocs('reference/performance.md'), 'utf8')));
}
