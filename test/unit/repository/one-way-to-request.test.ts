/** Recipes list and read with `recipes/src/requests/`, and ask the client's table what a failure means. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const root = fileURLToPath(new URL('../../../recipes/src', import.meta.url));
const sources = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
  (path) => /(?<!\.test|\.fixture)\.ts$/.test(path) && !path.startsWith('requests'),
);
const CODE = "'(CONNECTION_LOSS|OPERATION_TIMEOUT|SESSION_\\w+|CLIENT_CLOSED|AUTH_FAILED|NOT_READ_ONLY|THROTTLED_OP)'";

it.each([
  ['list of children', /\.getChildren\(/],
  ['multiRead', /\.multiRead\b/],
  ['list of failures', new RegExp(`hasCode\\([^)]*${CODE}[^)]*${CODE}`)],
])('no recipe has its own %s', (_name, pattern) => {
  expect(sources.filter((path) => pattern.test(readFileSync(join(root, path), 'utf8')))).toEqual([]);
});
