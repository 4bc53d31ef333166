const SMALL_NUMBERS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine'];

/** `three processes`, `1,200 items` */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${SMALL_NUMBERS[count] ?? count.toLocaleString('en')} ${count === 1 ? one : many}`;

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const messageOf = (error: unknown): string => String(Object(error).message ?? error);
