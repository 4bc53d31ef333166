export {
  type DiscoveryPathConstructor,
  ServiceDiscovery,
  type ServiceDiscoveryOptions,
} from '../../discovery/service-discovery.ts';
