import { expect, test } from 'vitest';
import { ZnodePath } from '../tree/znode-path.ts';
import { prometheusText } from './prometheus.ts';
import { MACHINE, viewWith } from './server-view.fixture.ts';

test('every metric has its type, its value as a double, and the plain name of the original', () => {
  const view = viewWith();
  view.metrics.counters.watch_bytes = 12;
  const text = prometheusText(view, { withProcess: false });
  expect(text).toContain('# HELP znode_count znode_count\n# TYPE znode_count gauge\nznode_count 5.0\n');
  expect(text).toContain('# TYPE watch_bytes counter\nwatch_bytes 12.0\n');
  expect(text).not.toContain('process_');
  expect(text.endsWith('\n')).toBe(true);
});

test('a summary has its quantiles, count and sum', () => {
  const view = viewWith();
  for (const ms of [1, 2, 3]) view.metrics.summaries.readlatency.record(ms);
  view.metrics.summaries.fsynctime.record(8);
  const text = prometheusText(view, { withProcess: false });
  expect(text).toContain(
    '# TYPE readlatency summary\nreadlatency{quantile="0.5",} 2.0\nreadlatency{quantile="0.9",} 3.0\n' +
      'readlatency{quantile="0.99",} 3.0\nreadlatency_count 3.0\nreadlatency_sum 6.0\n',
  );
  expect(text).toContain(
    '# TYPE fsynctime summary\nfsynctime{quantile="0.5",} 8.0\nfsynctime_count 1.0\nfsynctime_sum 8.0\n',
  );
});

test('the process is told of where that is asked for', () => {
  const text = prometheusText(viewWith(), { withProcess: true });
  expect(text).toContain('process_resident_memory_bytes 4096.0\n');
  expect(text).toContain('# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total 1.5\n');
});

test('top-level znodes become escaped labels, at most 100 of them', () => {
  const view = viewWith();
  const { write_per_namespace: set } = view.metrics.summarySets;
  for (const path of ['/', '/a"/b', ...Array.from({ length: 200 }, (_, i) => `/n${i}`)])
    set.recordAt(ZnodePath.of(path), 10);
  const text = prometheusText(view, { withProcess: false });
  expect(text).toContain('write_per_namespace_sum{key="a\\"",} 15.0\n');
  expect(text.match(/write_per_namespace_sum/g)).toHaveLength(100);
});

const valuesOf = (view, volumes?) =>
  Object.fromEntries(
    [...prometheusText(view, { withProcess: false, volumes }).matchAll(/^(\w+) (.*)$/gm)].map(([, name, value]) => [
      name,
      Number(value),
    ]),
  );

test('each folder has the space of its volume, unless that is unknown', () => {
  const values = valuesOf(viewWith(), { dataLogDir: { totalBytes: 9, freeBytes: 4 } });
  expect(values).toMatchObject({ data_log_dir_free_bytes: 4, data_log_dir_volume_bytes: 9 });
  expect(values).not.toHaveProperty('data_dir_free_bytes');
});

test("the tree counts 200 bytes for each znode, against the memory limit or else the machine's memory", () => {
  const view = viewWith({ machine: { ...MACHINE, memoryBytes: () => 7000 } });
  const { tree_memory_bytes, approximate_data_size, znode_count, memory_limit_bytes } = valuesOf(view);
  expect([tree_memory_bytes, memory_limit_bytes]).toEqual([approximate_data_size + 200 * znode_count, 7000]);
  expect(valuesOf({ ...view, config: { ...view.config, memoryBytesMax: 500 } }).memory_limit_bytes).toBe(500);
});
