/** A pair of quotes within one flag. */
const PAIR = /"(?:(?!\s-[DX])[^"])*"|'(?:(?!\s-[DX])[^'])*'/;
/** A pair around a whole flag or value, which may hold what looks like another flag. */
const OUTER_PAIR = /(?<=^|[\s=])(?:"[^"]*"|'[^']*')(?!\S)/;

const quoted = (): string => `${PAIR.source}|${OUTER_PAIR.source}`;

/**
 * Cuts a line of JVM flags into words, which keep their quotes. A lone quote is part of its word, as for Apache
 * ZooKeeper's scripts: two passwords with an apostrophe each stay two words.
 */
export const wordsOfJvmFlags = (flags: string): string[] => flags.match(new RegExp(`(?:${quoted()}|\\S)+`, 'g')) ?? [];

/** The properties in a line of JVM flags: each `-Dname=value`, of which the value may be quoted. */
export function propertiesOfJvmFlags(flags: string): ReadonlyMap<string, string> {
  const properties = new Map<string, string>();
  for (const word of wordsOfJvmFlags(flags)) {
    const text = word.replace(new RegExp(quoted(), 'g'), (pair) => pair.slice(1, -1));
    const [, name, value] = /^-D([^=]+)=?(.*)$/s.exec(text) ?? [];
    if (name !== undefined) properties.set(name, value ?? '');
  }
  return properties;
}
