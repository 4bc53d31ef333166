/**
 * Whether a name or a path is that of a write's mark, `_c_<uuid>-write`. The recipes keep such a child below a znode for
 * the moment of a conditional write. It is no content, so streams, caches and the console leave it out.
 */
export const isWriteMark = (path: string): boolean => /(^|\/)_c_[\da-f-]{36}-write$/.test(path);

/** The names of a znode's children without the marks, sorted. */
export const toContent = (names: readonly string[]): string[] => names.filter((name) => !isWriteMark(name)).sort();
