import './node-version.ts';

export * from 'zookeeper-recipes-ts/opentelemetry';
