/**
 * Watch streams, connection states and queues as RxJS Observables.
 * @module
 */
import './node-version.ts';

export * from 'zookeeper-client-ts/rx';
export * from 'zookeeper-recipes-ts/rx';
