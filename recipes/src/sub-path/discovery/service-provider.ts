export {
  type GetInstanceOptions,
  ServiceProvider,
  type ServiceProviderOptions,
} from '../../discovery/service-provider.ts';
