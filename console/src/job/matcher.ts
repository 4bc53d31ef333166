/** What it means that a job contains a text. The console and `zkcli jobs` share it. */
import { describeFailure, readFailure } from 'zookeeper-client-ts/internal';
import type { JobInfo } from 'zookeeper-recipes-ts';
import { Refusal } from '../refusal.ts';
import { UNZIPPED_BYTES_MAX, unzip } from '../znode/content.ts';
import { unwrapTrace } from '../znode/trace.ts';

export type Matcher = (job: Pick<JobInfo<Uint8Array>, 'id' | 'key' | 'data' | 'error'>) => boolean;

/** An id that the queue has made, or that part of the id of a schedule's job. Many jobs share most of it. */
const GENERATED = /(^|@)[0-9a-z]{12}00[0-9a-z]{6}$/;

/**
 * Looks in id, key, data and error, in any case. Stacks and traces don't count: their numbers would match by chance.
 * So would a part of a generated id.
 * @throws Refusal for a blank text, which would match every job
 */
export function toMatcher(text: string): Matcher {
  if (text.trim() === '') throw new Refusal(400, 'The search text is empty.');
  const wanted = text.toLowerCase();
  const isIn = (field = '') => field.toLowerCase().includes(wanted);
  return ({ id, key, data, error }) =>
    id.toLowerCase() === wanted ||
    isIn(id.replace(GENERATED, '$1')) ||
    isIn(key) ||
    textsOf(data).some(isIn) ||
    isIn(error && describeFailure(readFailure(error)));
}

/** As it is shown, and without JSON's escapes. */
function textsOf(data: Uint8Array | undefined): string[] {
  if (data === undefined) return [];
  const payload = Buffer.from(unwrapTrace(data).payload);
  const text = (unzip(payload, UNZIPPED_BYTES_MAX).unzipped ?? payload).toString();
  if (!text.includes('\\')) return [text];
  return [text, text.replace(/\\(?:u[\dA-Fa-f]{4}|["\\/bfnrt])/g, (escaped) => JSON.parse(`"${escaped}"`))];
}
