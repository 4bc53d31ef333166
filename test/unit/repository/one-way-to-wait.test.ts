/** Recipes wait with the means in `recipes/src/waiting/`, and invent none of their own. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const root = fileURLToPath(new URL('../../../recipes/src', import.meta.url));

const OWN_MEANS: Record<string, RegExp> = {
  'a timer': /\bclock\.after\(|\bstart(Limit|HandlerLimit|OwnTimer)\(/,
  'a pause constant': /\bconst (\w+_)?PAUSE_MS\b/,
  'a grace period': /\bconst (\w+_)?GRACE_MS\b/,
  'a copy of canWrite': /connected (&&|\|\|) [\w.#]*state [!=]== 'READ_ONLY'/,
  'a copy of Waiters': /\bsettleBy\b/,
  'a stored resolver': /#\w+ = resolve\b/,
};

/** File → why it needs one of them. */
const EXCEPTIONS: Record<string, string> = {
  'call/acquire-timeout.ts': 'the time limit of all calls',
  'lifecycle/forgotten-start.ts': 'a delayed warning',
  'jobs/worker/running-job.ts': 'the time limit of a job',
  'schedule/attempt.ts': 'the time limit of a tick',
  'ownership/wait-notice.ts': 'a delayed log line',
  'ownership/deferred-watch.ts': 'a delayed watch',
  'ownership/lease-watch.ts': 'a deadline that must fire without a turn of a loop',
  'queue/item-queue.ts': 'limits the closing of consumers',
  'queue/simple-queue.ts': 'a call that has given up still waits for its deletion',
  'work/backlog.ts': 'takes samples at intervals',
};

const found = readdirSync(root, { recursive: true, encoding: 'utf8' })
  .map((path) => path.replaceAll('\\', '/'))
  .filter((path) => /(?<!\.test|\.fixture)\.ts$/.test(path) && !path.startsWith('waiting/'))
  .flatMap((path) => {
    const code = readFileSync(join(root, path), 'utf8');
    return Object.entries(OWN_MEANS).flatMap(([means, pattern]) => (pattern.test(code) ? [{ path, means }] : []));
  });

it('no recipe has its own means of waiting', () => {
  expect(found.filter(({ path }) => !(path in EXCEPTIONS))).toEqual([]);
});

it('every exception is still needed', () => {
  expect(Object.keys(EXCEPTIONS).filter((file) => !found.some(({ path }) => path === file))).toEqual([]);
});
