/** The entry point `…/prom-client`. Only programs that import it need the package `prom-client`. */
export { collectMetrics, type PromClientOptions } from './telemetry/prom-client.ts';
