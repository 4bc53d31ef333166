/**
 * Whether one name may be a typo of the other: it is a prefix, or they differ in at most two adjacent letters, and share
 * at least as many.
 */
export function areSimilar(one: string, other: string): boolean {
  return areSimilarLetters(toLetters(one), toLetters(other));
}

const toLetters = (name: string): string => name.toLowerCase().replaceAll('_', '');

function areSimilarLetters(one: string, other: string): boolean {
  if (one.startsWith(other) || other.startsWith(one)) return true;
  let start = 0;
  while (start < one.length && one[start] === other[start]) start++;
  let end = 0;
  while (end < one.length - start && end < other.length - start && one.at(-1 - end) === other.at(-1 - end)) end++;
  return Math.max(one.length, other.length) - start - end <= Math.min(2, start + end);
}
