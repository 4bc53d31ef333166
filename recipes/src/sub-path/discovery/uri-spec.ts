export { UriSpec, type UriSpecPart, type UriVariables } from '../../discovery/uri-spec.ts';
