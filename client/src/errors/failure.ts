/**
 * Reads what a program has thrown, for logs and for storage.
 *
 * What must always hold:
 * - Reading never throws and always ends, also with getters that throw, proxies and cycles.
 * - Only `name`, `message`, `stack`, `code`, `cause` and `errors` are read. Other fields may hold credentials, as those
 *   of HTTP errors do. So no object is converted to JSON or asked for its text.
 * - As JSON, the result has at most {@link FAILURE_BYTES_MAX} bytes.
 */

/** An error as plain data. Long texts are cut. */
export interface Failure {
  readonly name: string;
  readonly message: string;
  readonly stack?: string | undefined;
  readonly code?: string | number | undefined;
  readonly cause?: Failure | undefined;
  readonly errors?: readonly Failure[] | undefined;
}

/** A job's record with the most data and such an error must fit into one request. */
export const FAILURE_BYTES_MAX = 24_000;

/** In UTF-16 units. */
const NAME_MAX = 100;
const INNER_TEXT_MAX = { message: 500, stack: 1_500 };
/** Limits on the errors in one list, and on all inner errors and causes. */
const LIST_MAX = 10;
const INNER_MAX = 24;
/** What JSON needs for one error without its texts, and for the note on a list that was cut. */
const OVERHEAD_BYTES = 150;

type Draft = { -readonly [Field in keyof Failure]: Failure[Field] };

/** @param textMax the limits for the outermost error, in UTF-16 units */
export function readFailure(thrown: unknown, textMax = { message: 3_000, stack: 6_000 }): Failure {
  const room = new Room(FAILURE_BYTES_MAX - (1 + INNER_MAX) * OVERHEAD_BYTES);
  const found = new Map<Draft, unknown>();
  const limitsOf = (draft: Draft) => (draft === outermost ? textMax : INNER_TEXT_MAX);
  const add = (source: unknown): Draft => {
    const draft = { name: 'Error', message: '' };
    found.set(draft, source);
    return draft;
  };
  const outermost = add(thrown);
  // The loop reaches what it adds. So the outer errors get their room first.
  for (const [draft, source] of found) {
    const isRepeated = isObject(source) && [...found].find(([, each]) => each === source)?.[0] !== draft;
    Object.assign(draft, readHead(source, limitsOf(draft).message, room));
    if (isRepeated) continue;
    const cause = fieldOf(source, 'cause');
    if (cause !== undefined && cause !== null && found.size <= INNER_MAX) draft.cause = add(cause);
    const { first, length } = readList(fieldOf(source, 'errors'), Math.min(LIST_MAX, 1 + INNER_MAX - found.size));
    const rest =
      length > first.length ? [{ name: 'Error', message: `${length - first.length} more are left out` }] : [];
    if (length > 0) draft.errors = [...first.map(add), ...rest];
  }
  // Stacks come last: a message says more.
  for (const [draft, source] of found) {
    const stack = fieldOf(source, 'stack');
    if (typeof stack === 'string') draft.stack = room.take(shortStack(stack, limitsOf(draft).stack)) || undefined;
  }
  return outermost;
}

function readHead(source: unknown, messageMax: number, room: Room): Failure {
  const [name, code] = [fieldOf(source, 'name'), fieldOf(source, 'code')];
  const hasCode = typeof code === 'string' || (typeof code === 'number' && Number.isFinite(code));
  return {
    name: typeof name === 'string' ? room.take(name.slice(0, NAME_MAX)) : 'Error',
    ...(hasCode && { code: typeof code === 'string' ? room.take(code.slice(0, NAME_MAX)) : code }),
    message: room.take(messageOf(source).slice(0, messageMax)),
  };
}

/** The whole message of an error, or the text of a primitive value. Never throws. */
export function messageOf(thrown: unknown): string {
  if (!isObject(thrown)) return String(thrown);
  const message = fieldOf(thrown, 'message');
  return typeof message === 'string' ? message : `a thrown ${typeof thrown} that has no text`;
}

const isObject = (value: unknown): value is object => Object(value) === value;

/** Never throws, although a program's error may have a getter that does. */
export function fieldOf(source: unknown, field: keyof Failure): unknown {
  try {
    return typeof source === 'object' && source !== null ? Reflect.get(source, field) : undefined;
  } catch {
    // The other fields may still say what has happened.
    return undefined;
  }
}

function readList(list: unknown, countMax: number): { readonly first: unknown[]; readonly length: number } {
  try {
    const length = Array.isArray(list) ? list.length >>> 0 : 0;
    return { first: Array.from({ length: Math.min(length, countMax) }, (_, at) => Object(list)[at]), length };
  } catch {
    return { first: [], length: 0 };
  }
}

/** Shares a number of bytes among texts. */
class Room {
  #bytes: number;

  constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** As much of the text as still fits. JSON needs at most six bytes for one unit. */
  take(text: string): string {
    const bytes = Buffer.byteLength(JSON.stringify(text)) - 2;
    if (bytes > this.#bytes) return this.take(text.slice(0, Math.floor(this.#bytes / 6)));
    this.#bytes -= bytes;
    return text;
  }
}

/** As V8 writes it. A message may have indented lines that begin with "at" too, but they end in no position. */
const STACK_FRAME = /\n {4}at .*(?::\d+:\d+\)?|\((?:<anonymous>|native|index \d+)\)|<anonymous>)$/gm;
/** Frames are looked for in so many of a stack's last units. */
const FRAMES_LENGTH_MAX = 20_000;

const framesOf = (stack: string): string => (stack.slice(-FRAMES_LENGTH_MAX).match(STACK_FRAME) ?? []).join('');

/** A stack begins with the message. A long one must not crowd out the frames. */
function shortStack(stack: string, lengthMax: number): string {
  if (stack.length <= lengthMax) return stack;
  const frames = framesOf(stack);
  const headLength = Math.min(stack.length - frames.length, Math.max(lengthMax / 3, lengthMax - frames.length));
  return (stack.slice(0, headLength) + frames).slice(0, lengthMax);
}

/** An error with its code, causes and inner errors: in one line, or with their stacks. */
export function describeFailure(failure: Failure, { stack = false } = {}): string {
  const { name, message, code, cause, errors = [] } = failure;
  const head = `${name}: ${message}${code === undefined || message.includes(`${code}`) ? '' : ` (code ${code})`}`;
  const inner = errors.map((each) => describeFailure(each, { stack }));
  const reason = cause === undefined ? '' : `${stack ? '\n' : '; '}caused by ${describeFailure(cause, { stack })}`;
  if (!stack) return `${head}${inner.length === 0 ? '' : ` [${inner.join('; ')}]`}${reason}`;
  const indented = inner.map((text) => `\nincluding ${text}`.replaceAll('\n', '\n  '));
  return `${head}${traceOf(failure)}${indented.join('')}${reason}`;
}

/** Not the stack's head, which has the message that the error was constructed with. Some libraries set theirs later. */
function traceOf({ message, stack = '' }: Failure): string {
  // A stack from another runtime has other frames.
  return framesOf(stack) || (stack === '' || stack.endsWith(message) ? '' : `\n${stack}`);
}
