/** The entry point `…/opentelemetry`. Only programs that import it need the package `@opentelemetry/api`. */
export {
  collectMetrics,
  collectSpans,
  type MeterOptions,
  type SpanOptions,
  tracedSerializer,
} from './telemetry/opentelemetry.ts';
