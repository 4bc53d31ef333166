/** Java's key stores and `ssl.*` settings in the terms of Node's TLS, for the server and the shell. Load it only when TLS is configured. */
export { CertificateAuthority, type CertificateOptions, type IssuedCertificate } from './certificate-authority.ts';
export { toOpenSslCiphers, toProtocolRange } from './cipher-suites.ts';
export { readKeyStore, readTrustStore, type StoreFile } from './store-file.ts';
export { TlsSettingError } from './tls-setting-error.ts';
export { toTrustAnchor } from './trust-anchor.ts';
