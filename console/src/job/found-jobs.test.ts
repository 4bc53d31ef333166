import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { bytes, type JobInfo, withTrace } from 'zookeeper-recipes-ts';
import { errorPatternOf } from './error-pattern.ts';
import { FoundJobs } from './found-jobs.ts';
import { toMatcher } from './matcher.ts';

const job = (fields: Partial<JobInfo<Uint8Array>>): JobInfo<Uint8Array> => ({
  ...{ id: 'a', state: 'failed', data: undefined, priority: 0, key: undefined, attempts: 1, crashes: 0 },
  ...{ addedAt: new Date(0), dueAt: new Date(0), finishedAt: undefined },
  ...{ worker: undefined, error: undefined, result: undefined },
  ...fields,
});
const failure = (message: string) => ({ name: 'Error', message, stack: undefined });

it('a text is found in id, key, data and error, but not in a stack or a trace', () => {
  const matches = toMatcher('MÜLLER.');
  for (const fields of [
    { id: 'to-müller.1' },
    { key: 'Müller.' },
    { data: Buffer.from('"M\\u00fcller."') },
    { data: gzipSync('Müller.') },
    { error: { ...failure('no'), cause: failure('Müller.') } },
  ])
    expect(matches(job(fields))).toBe(true);
  for (const fields of [
    { id: 'müllers' },
    { error: { ...failure('no'), stack: 'müller.ts' } },
    { data: withTrace(bytes, () => ({ baggage: 'müller.' })).serialize(Buffer.of(1)) },
  ])
    expect(matches(job(fields))).toBe(false);
});

it('a generated id is found only as a whole', () => {
  const id = 'o5h0g91gdydi00006vdl';
  expect([id, '00006'].map((text) => toMatcher(text)(job({ id })))).toEqual([true, false]);
  expect(['night', '00006'].map((text) => toMatcher(text)(job({ id: `nightly@${id}` })))).toEqual([true, false]);
});

it.each(['', ' \n'])('the blank text %j is refused', (text) => {
  expect(() => toMatcher(text)).toThrow('empty');
});

it.each([
  ['order 503 of cus_9aB took 1.5s', 'order … of … took …'],
  ['no user 0b9f6a1e-abcd-4e5f-8a6b-ffffffffffff.', 'no user ….'],
  ['550 no such mailbox: ann@example.com', '550 no such mailbox: …'],
  ['GET https://api.example.com/users/ann: status code 404', 'GET https://api.example.com/… status code 404'],
  [`can't find 'ann' or "bob"`, `can't find '…' or "…"`],
  ['{"error":"declined","id":7}', '{"error":"declined","id":…}'],
  ['Request failed: 404', 'Request failed: 404'],
  ['wrong password=sesame', 'wrong password=••••••'],
])('the pattern of %j is %j', (message, pattern) => {
  expect(errorPatternOf({ error: failure(message) })).toBe(`Error: ${pattern}`);
});

it('a frequent error gets its exact group after thousands of rare ones', () => {
  const found = new FoundJobs();
  const wordOf = (index: number) => String(index).replace(/\d/g, (digit) => 'ghijklmnop'.charAt(Number(digit)));
  for (let index = 0; index < 3000; index++) found.add(job({ error: failure(wordOf(index)) }));
  for (const at of [5, 9, 2]) found.add(job({ error: failure(`late ${at}`), finishedAt: new Date(at) }));
  const { groups } = found;
  expect(groups).toHaveLength(27);
  expect(groups[1]).toMatchObject({ error: 'Error: late …', count: 3, firstAt: 2, lastAt: 9 });
  expect(groups.at(-1)).toMatchObject({ error: 'Other errors', count: 2976 });
  for (const { id, count } of groups) expect(found.jobsOf(id)).toHaveLength(count);
  found.forget(found.jobsOf(groups[1]?.id ?? ''));
  expect(found.groups.slice(1)).toEqual(groups.slice(2));
});
