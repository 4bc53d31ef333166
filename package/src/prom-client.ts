/**
 * Metrics for Prometheus.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-recipes-ts/prom-client';
