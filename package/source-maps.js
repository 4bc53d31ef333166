/**
 * The published maps let a stack name the file and line of TypeScript under `--enable-source-maps`. Columns, names and
 * the sources themselves would double the package, so the maps have none of them.
 */
import { decode, encode } from '@jridgewell/sourcemap-codec';
import { filesBelow, read, write } from './files.js';

/** Rewrites each map below the folder. */
export function keepOnlyLines(folder) {
  const maps = filesBelow(folder).filter((path) => path.endsWith('js.map'));
  for (const path of maps.map((each) => `${folder}/${each}`)) {
    const { version, sources, mappings } = JSON.parse(read(path));
    const lines = decode(mappings).map(toLines);
    const sourcesContent = toBlanks(sources, lines.flat());
    write(path, JSON.stringify({ version, sources, sourcesContent, names: [], mappings: encode(lines) }));
  }
}

/** One line of JavaScript may join several of TypeScript. Each of those keeps its first segment. */
function toLines(segments) {
  const beginsLine = ([, source, line], at) => source !== segments[at - 1]?.[1] || line !== segments[at - 1]?.[2];
  return segments
    .filter(beginsLine)
    .map(([column, source, line]) => (source === undefined ? [column] : [column, source, line, 0]));
}

/**
 * Stands in for each source, with a space in each line that the map names. Vitest and webpack warn of every source that
 * they can't find. And if Node finds no text in the line of a crash, it prints that of the bundle, which may have 200 KB.
 */
function toBlanks(sources, segments) {
  const texts = sources.map(() => []);
  for (const [, source, line] of segments) if (source !== undefined) texts[source][line] = ' ';
  return texts.map((lines) => lines.join('\n') || ' ');
}
