/** The entry point `…/prom-client`. Only programs that import it need `@prometheus-io/client` or `prom-client`. */
export { collectMetrics, type PromClientOptions } from './telemetry/prom-client.ts';
