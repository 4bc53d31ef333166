/**
 * Instances in maintenance stay registered, but providers skip them. A znode beside the services marks each one:
 *
 *     <basePath>-maintenance/<name of the service>/<id of the instance>     persistent, its parents are containers
 *
 * So maintenance outlasts the instance's session and process, and any process can start or end it. The instance's own
 * znode cannot hold the flag: its owner may overwrite it, and old readers of Curator's JSON refuse unknown members.
 */
import { joinPath } from 'zookeeper-client-ts';
import type { ServiceInstance } from './service-instance.ts';

/** The znode whose children are the ids of the instances of a service that are in maintenance. */
export const maintenancePathOf = (basePath: string, name: string): string => joinPath(`${basePath}-maintenance`, name);

/** @param ids the ids of the instances in maintenance */
export function withMaintenance<T>(instances: ServiceInstance<T>[], ids: readonly string[]): ServiceInstance<T>[] {
  if (ids.length === 0) return instances;
  const inMaintenance = new Set(ids);
  return instances.map((instance) => (inMaintenance.has(instance.id) ? { ...instance, enabled: false } : instance));
}
