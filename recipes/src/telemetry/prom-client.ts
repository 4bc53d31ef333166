/** Reports the metrics to `prom-client` or `@prometheus-io/client`. */
import type { Registry } from 'prom-client';
import { checkMethods, checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import { BUCKETS_SECONDS, type Metric } from './metric-table.ts';
import { type Instruments, type MetricsOptions, measure } from './metrics.ts';
import { librariesFor } from './prometheus-library.ts';

/** A `Registry` of either package. The published types import neither, because a program may lack it. */
type PrometheusRegistry = {
  registerMetric(metric: OfPackage): void;
  removeSingleMetric(name: string): void;
  metrics(): Promise<string>;
} & { readonly [Name in UnusedMember]?: OfPackage };

/** We need none of these, but programs use them on the registry of their options. */
type UnusedMember =
  | 'clear'
  | 'contentType'
  | 'getMetricsAsArray'
  | 'getMetricsAsJSON'
  | 'getSingleMetric'
  | 'getSingleMetricAsString'
  | 'resetMetrics'
  | 'setContentType'
  | 'setDefaultLabels';

// biome-ignore lint/suspicious/noExplicitAny: a type of the package, which can't be imported
type OfPackage = any;

export interface PromClientOptions extends MetricsOptions {
  /** Default: the global `register` of each installed package. */
  readonly registry?: PrometheusRegistry | undefined;
}

const OPTIONS = optionNames<keyof PromClientOptions>({ registry: true, pathLabel: true });

/**
 * Registers the metrics of all clients and recipes of this process. Call it once, before `connect`.
 * Returns the function that removes them.
 *
 * `AggregatorRegistry` combines the metrics of a Node cluster: it adds up counts, and takes the maximum of ages, depths
 * and `zookeeper_election_leading`. That gauge stays at 0 for a minute after a process has led. A queue that the
 * process can't measure leaves the metrics after a minute, plus 2 ms for each item.
 * @throws IllegalStateError if neither `@prometheus-io/client` nor `prom-client` is installed
 */
export function collectMetrics(options: PromClientOptions = {}): () => void {
  checkOptions('collectMetrics(options)', options, OPTIONS);
  if (options.registry !== undefined)
    checkMethods(options.registry, 'registry', ['registerMetric', 'removeSingleMetric']);
  const libraries = librariesFor(options.registry);
  const [{ Counter, Gauge, Histogram, register }] = libraries;
  // A registry of either package takes the metrics of both.
  const registers = options.registry ? [options.registry as Registry] : libraries.map((each) => each.register);
  const names: string[] = [];
  const configure = (metric: Metric, suffix = metric.unit === 's' ? '_seconds' : '') => {
    const name = metric.name.replaceAll('.', '_') + suffix;
    names.push(name);
    return {
      name,
      help: metric.help,
      labelNames: metric.labels,
      aggregator: metric.aggregation,
      registers,
    };
  };
  const instruments: Instruments = {
    destination: options.registry ?? register,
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
    for (const name of names.splice(0)) for (const registry of registers) registry.removeSingleMetric(name);
  };
}
