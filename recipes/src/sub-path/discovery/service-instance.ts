export {
  buildUri,
  /** @deprecated Not meant for programs. */
  checkNames,
  makeServiceInstance,
  /** @deprecated Not meant for programs. */
  registrationKeyOf,
  type ServiceInstance,
  type ServiceInstanceOptions,
  type ServiceType,
} from '../../discovery/service-instance.ts';
