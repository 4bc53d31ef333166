/** Reads the Markdown pages of a folder: the repository, or the installed package. */
import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

const withoutBlocks = (text: string): string => text.replace(/^ *```.*?^ *```/gms, '');

/** The anchors that GitHub gives to a page's headings, and those that the page sets itself. */
function anchorsOf(text: string): Set<string> {
  const anchors = new Set([...text.matchAll(/<a id="([^"]+)"/g)].map(([, id = '']) => id));
  const counts = new Map<string, number>();
  for (const [, heading = ''] of withoutBlocks(text).matchAll(/^#+ (.*)/gm)) {
    const anchor = heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    const count = counts.get(anchor) ?? 0;
    counts.set(anchor, count + 1);
    anchors.add(count === 0 ? anchor : `${anchor}-${count}`);
  }
  return anchors;
}

/** The links and pictures of a page that stay in the project, each with the path from the project's root. */
export function linksOf(root: string, page: string): { path: string; anchor: string | undefined }[] {
  const text = withoutBlocks(readFileSync(join(root, page), 'utf8')).replace(/`[^`\n]*`/g, 'code');
  return [...text.matchAll(/(?<!\\)\]\((?!https?:)([^)#\s]*)(?:#([^)\s]*))?\)/g)].map(([, file, anchor]) => ({
    path: file ? posix.join(posix.dirname(page), file) : page,
    anchor,
  }));
}

/** The links that lead to no file, or to no heading of that file. */
export function brokenLinks(root: string, pages: readonly string[]): string[] {
  const anchors = new Map<string, Set<string>>();
  const works = (path: string, anchor: string | undefined): boolean => {
    if (path.startsWith('..') || !existsSync(join(root, path))) return false;
    if (anchor === undefined) return true;
    if (!anchors.has(path)) anchors.set(path, anchorsOf(readFileSync(join(root, path), 'utf8')));
    return anchors.get(path)?.has(anchor) === true;
  };
  return pages.flatMap((page) =>
    linksOf(root, page)
      .filter(({ path, anchor }) => !works(path, anchor))
      .map(({ path, anchor }) => `${page}: ${path}${anchor === undefined ? '' : `#${anchor}`}`),
  );
}
