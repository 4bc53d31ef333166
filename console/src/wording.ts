const SMALL_NUMBERS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine'];

/** `three processes`, `1,200 items` */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${SMALL_NUMBERS[count] ?? count.toLocaleString('en')} ${count === 1 ? one : many}`;

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const messageOf = (error: unknown): string => String(Object(error).message ?? error);

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3600)];
  if (minutes === 0) return `${seconds} s`;
  if (hours === 0) return `${minutes} min ${seconds % 60} s`;
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** For a length that was measured or set: `250 ms`, `5 min`. */
export const span = (ms: number): string =>
  ms < 1000 || (ms < 10_000 && ms % 1000 !== 0) ? `${Math.round(ms)} ms` : duration(ms).replace(/ 0 \w+$/, '');

/** It follows the text of a rate. */
export const burstNote = ({ burst = 1 }: { readonly burst?: number | undefined }): string =>
  burst > 1 ? ` (bursts of ${burst.toLocaleString('en')})` : '';

/** The key or id that a znode's name stands for. */
export const unescaped = (name: string): string =>
  name === '%'
    ? ''
    : name.replace(/%(?:u([0-9A-F]{4})|([0-9A-F]{2}))/g, (_all, long?: string, short?: string) =>
        String.fromCharCode(Number.parseInt(long ?? short ?? '', 16)),
      );

/** Any other `%` is not ours, or stands for a control character, which would show as nothing. */
const READABLE_NAME = /^(?:[^%]|%2[5EF]|%u[D-F][0-9A-F]{3})+$/;

/** With the names that programs gave: the lock `import/users` has the znode `import%2Fusers`. */
export const shownPath = (path: string): string =>
  path.replace(/[^/]+/g, (name) => (name.includes('%') && READABLE_NAME.test(name) ? unescaped(name) : name));
