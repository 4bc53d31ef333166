export {
  buildUri,
  /** @deprecated Not meant for programs. @hidden */
  checkNames,
  makeServiceInstance,
  /** @deprecated Not meant for programs. @hidden */
  registrationKeyOf,
  type ServiceInstance,
  type ServiceInstanceOptions,
  type ServiceType,
} from '../../discovery/service-instance.ts';
