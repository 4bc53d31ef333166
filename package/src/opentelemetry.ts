/**
 * Spans and metrics for OpenTelemetry.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-recipes-ts/opentelemetry';
