import { printable } from 'zookeeper-protocol-ts/internal';
import type { Machine, Millis, Space } from '../ports.ts';
import { Decimal } from './decimal.ts';
import type { SummarySet } from './metrics.ts';
import { type Metric, metricsOf } from './monitor.ts';
import type { ServerView } from './server-view.ts';

/** What only the file system knows. An unknown figure has no gauge. */
export interface VolumeFigures {
  readonly dataDir?: Space | undefined;
  readonly dataLogDir?: Space | undefined;
  /** The time of the newest checked backup. */
  readonly lastBackupMs?: Millis | undefined;
}

/**
 * Formats the metrics as Prometheus text. As in Apache ZooKeeper, names have no prefix or suffix, and every number is a
 * `double` (`PrometheusMetricsProvider` of 3.8).
 *
 *     # HELP znode_count znode_count
 *     # TYPE znode_count gauge
 *     znode_count 5.0
 */
export function prometheusText(
  view: ServerView,
  { withProcess, volumes = {} }: { readonly withProcess: boolean; readonly volumes?: VolumeFigures },
): string {
  const ofProcess = withProcess ? processMetrics(view.machine) : [];
  const metrics = [...metricsOf(view), ...roomMetrics(view, volumes), ...ofProcess];
  return [...metrics.map(linesOf), ...Object.entries(view.metrics.summarySets).map(linesOfSet)].join('');
}

export const PROMETHEUS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

function linesOf(metric: Metric): string {
  const { name, kind } = metric;
  const head = `# HELP ${name} ${name}\n# TYPE ${name} ${kind}\n`;
  if (metric.kind !== 'summary') return `${head}${name} ${double(metric.value)}\n`;
  const { summary } = metric;
  const median = summary.hasMedian ? [0.5] : [];
  const quantiles = (summary.hasPercentiles ? [0.5, 0.9, 0.99] : median)
    .map((share) => `${name}{quantile="${share}",} ${double(summary.percentile(share))}\n`)
    .join('');
  return `${head}${quantiles}${name}_count ${double(summary.count)}\n${name}_sum ${double(summary.sum)}\n`;
}

function linesOfSet([name, { byKey }]: readonly [string, SummarySet]): string {
  const samples = [...byKey].map(([key, { count, sum }]) => {
    const label = `{key="${labelValue(key)}",}`;
    return `${name}_count${label} ${double(count)}\n${name}_sum${label} ${double(sum)}\n`;
  });
  return `# HELP ${name} ${name}\n# TYPE ${name} summary\n${samples.join('')}`;
}

/** A gauge with one sample for each value of its label. Without samples, it is left out. */
export function labelledGauge(name: string, label: string, values: Iterable<readonly [string, number]>): string {
  const samples = [...values].map(([key, value]) => `${name}{${label}="${labelValue(key)}",} ${double(value)}\n`);
  return samples.length === 0 ? '' : `# HELP ${name} ${name}\n# TYPE ${name} gauge\n${samples.join('')}`;
}

/** A client chooses the key. Text that looks like an escape is escaped too, so that two keys never share a label. */
const labelValue = (key: string): string =>
  printable(key.replace(/\\(?=u[\da-f]{4})/g, '\\u005c')).replace(/["\\]/g, '\\$&');

/** How near the volumes and the memory are to their limits, and the last backup. `mntr` keeps to Apache's names, and lacks these. */
function roomMetrics({ config, machine, database: { tree } }: ServerView, volumes: VolumeFigures): Metric[] {
  const gauges: Record<string, number> = { tree_memory_bytes: tree.memoryBytes };
  const limit = config.memoryBytesMax ?? machine.memoryBytes?.();
  if (limit) gauges.memory_limit_bytes = limit;
  for (const [name, space] of Object.entries({ data_dir: volumes.dataDir, data_log_dir: volumes.dataLogDir })) {
    if (space === undefined) continue;
    gauges[`${name}_free_bytes`] = space.freeBytes;
    gauges[`${name}_volume_bytes`] = space.totalBytes;
  }
  if (volumes.lastBackupMs !== undefined)
    gauges.last_backup_timestamp_seconds = Math.floor(volumes.lastBackupMs / 1000);
  return Object.entries(gauges).map(([name, value]) => ({ kind: 'gauge', name, value }));
}

/** The standard process metrics of Prometheus client libraries, which Apache ZooKeeper exports too. */
function processMetrics(machine: Machine): Metric[] {
  const { residentBytes, cpuSeconds, startedAtSeconds } = machine.usage();
  const heap = machine.heap?.();
  const ofHeap: Metric[] =
    heap === undefined
      ? []
      : [
          { kind: 'gauge', name: 'nodejs_heap_size_used_bytes', value: heap.usedBytes },
          { kind: 'gauge', name: 'nodejs_heap_size_limit_bytes', value: heap.limitBytes },
        ];
  const { now, max } = machine.openFiles();
  return [
    { kind: 'counter', name: 'process_cpu_seconds_total', value: cpuSeconds },
    { kind: 'gauge', name: 'process_start_time_seconds', value: startedAtSeconds },
    { kind: 'gauge', name: 'process_open_fds', value: now },
    { kind: 'gauge', name: 'process_max_fds', value: max },
    { kind: 'gauge', name: 'process_resident_memory_bytes', value: residentBytes },
    ...ofHeap,
  ];
}

const double = (value: number | Decimal): string => (value instanceof Decimal ? value : new Decimal(value)).toString();
