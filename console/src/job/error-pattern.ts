/** Which errors are of one kind. */
import { describeFailure, readFailure } from 'zookeeper-client-ts/internal';
import type { JobInfo } from 'zookeeper-recipes-ts';
import { maskSecrets } from '../znode/secrets.ts';

type Failure = ReturnType<typeof readFailure>;

const LENGTH_MAX = 400;
const ANY = '…';

export const isCancelled = ({ error }: JobInfo<unknown>): boolean => error?.name === 'JobCancelledError';

/** The error with its causes, without secrets, and with `…` for what differs from job to job. Names and codes stay. */
export function errorPatternOf({ error }: Pick<JobInfo<unknown>, 'error'>): string {
  if (error === undefined) return 'No readable error';
  // Any client may have written the record.
  return describeFailure(generalized(readFailure(error))).slice(0, LENGTH_MAX);
}

const generalized = ({ name, code, message, cause, errors }: Failure): Failure => ({
  ...{ name, code },
  message: withoutValues(maskSecrets(message).slice(0, LENGTH_MAX)),
  cause: cause && generalized(cause),
  errors: errors?.slice(0, 1).map(generalized),
});

const URL_PATH = /(:\/\/[^\s/]+\/)\S+/g;
const QUOTED = /(?<!\w)(["'`])[^"'`]*\1(?!\w)/g;
const WORD = /[\p{L}\d_]+(?:[-+.@]+[\p{L}\d_]+)*/gu;
/** A 404 needs another remedy than a 503. */
const STATUS = {
  number: /^[45]\d\d$/,
  before: /(^|\b(status|code|statusCode|http|error|failed|returned|responded|response|with)\W{1,3})$/i,
};

function withoutValues(message: string): string {
  // In JSON the quotes hold the message itself.
  const text = (message.includes('{"') ? message : message.replace(QUOTED, `$1${ANY}$1`)).replace(URL_PATH, `$1${ANY}`);
  return text.replace(WORD, (word, at: number) => {
    const isStatus = STATUS.number.test(word) && STATUS.before.test(text.slice(0, at));
    return !isStatus && /[\d@]|^[a-f]{8,}$/.test(word) ? ANY : word;
  });
}
