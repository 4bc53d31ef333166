/** The fenced blocks of a page. */
export const blocksOf = (language: string, text: string): string[] =>
  [...text.matchAll(/^```(\w+)\n(.*?)^```/gms)].filter(([, name]) => name === language).map(([, , code = '']) => code);

/** The file that a block names in its first line. Such a block is a whole program, or a file of one. */
export const fileOf = (code: string): string | undefined => /^\/\/ (\S+\.m?ts)\n/.exec(code)?.[1];

/** The programs of a page, by the names of their files. */
export const programsOf = (text: string): Record<string, string> =>
  Object.fromEntries(
    blocksOf('ts', text).flatMap((code) => {
      const file = fileOf(code);
      return file === undefined ? [] : [[file, code]];
    }),
  );
