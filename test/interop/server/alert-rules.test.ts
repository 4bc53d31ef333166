/** Prometheus' own tool fires every alert in `monitoring/`. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const folder = fileURLToPath(new URL('../../../monitoring/', import.meta.url));
const ruleFiles = readdirSync(folder).filter((name) => /(?<!\.test)\.yml$/.test(name));
const namesIn = (text: string, pattern: RegExp) => new Set([...text.matchAll(pattern)].map(([, name]) => name));

test.for(ruleFiles)('every alert of %s fires', (rules, { skip }) => {
  const tests = rules.replace(/yml$/, 'test.yml');
  // A case that lists labels expects the alert to fire.
  const fired = namesIn(readFileSync(folder + tests, 'utf8'), /alertname: (\w+)(?:(?!alertname).)*exp_labels/gs);
  expect(fired).toEqual(namesIn(readFileSync(folder + rules, 'utf8'), /alert: (\w+)/g));

  const { error, status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', tests], {
    cwd: folder,
    encoding: 'utf8',
  });
  skip(
    error !== undefined && process.env.INTEROP_REQUIRED === undefined,
    "promtool is missing: install Debian's prometheus",
  );
  expect(status, error?.message ?? stdout + stderr).toBe(0);
});
