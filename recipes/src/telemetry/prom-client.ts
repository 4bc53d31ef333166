/** Reports the metrics to prom-client. */
import { Counter, Gauge, Histogram, type OpenMetricsContentType, type Registry, register } from 'prom-client';
import { checkMethods, checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import { BUCKETS_SECONDS, type Instruments, type Metric, type MetricsOptions, measure } from './metrics.ts';

export interface PromClientOptions extends MetricsOptions {
  /** Default: prom-client's global `register`. */
  readonly registry?: Registry | Registry<OpenMetricsContentType> | undefined;
}

const OPTIONS = optionNames<keyof PromClientOptions>({ registry: true, pathLabel: true });

/**
 * Registers the metrics of all clients and recipes of this process. Call it once, before `connect`.
 * Returns the function that removes them.
 */
export function collectMetrics(options: PromClientOptions = {}): () => void {
  checkOptions('collectMetrics(options)', options, OPTIONS);
  const { registry = register } = options;
  checkMethods(registry, 'registry', ['registerMetric', 'removeSingleMetric']);
  const names: string[] = [];
  const configure = (metric: Metric, suffix = metric.unit === 's' ? '_seconds' : '') => {
    const name = metric.name.replaceAll('.', '_') + suffix;
    names.push(name);
    return { name, help: metric.help, labelNames: metric.labels, registers: [registry] };
  };
  const instruments: Instruments = {
    counter: (metric) => {
      const counter = new Counter(configure(metric, '_total'));
      return (labels, amount) => counter.inc(labels, amount);
    },
    histogram: (metric) => {
      const histogram = new Histogram({ ...configure(metric), buckets: [...BUCKETS_SECONDS] });
      return (labels, seconds) => histogram.observe(labels, seconds);
    },
    gauge: (metric, read) =>
      new Gauge({
        ...configure(metric),
        collect() {
          this.reset();
          for (const [labels, value] of read()) this.set(labels, value);
        },
      }),
  };
  const stop = measure(instruments, options);
  return () => {
    stop();
    for (const name of names.splice(0)) registry.removeSingleMetric(name);
  };
}
