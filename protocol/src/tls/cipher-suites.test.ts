import { expect, it } from 'vitest';
import { toOpenSslCiphers, toProtocolRange } from './cipher-suites.ts';

it.each([
  ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'ECDHE-RSA-AES128-GCM-SHA256'],
  ['TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA', 'ECDHE-ECDSA-AES256-SHA'],
  ['TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256', 'ECDHE-RSA-CHACHA20-POLY1305'],
  ['TLS_RSA_WITH_AES_128_CBC_SHA256, TLS_AES_256_GCM_SHA384', 'AES128-SHA256:TLS_AES_256_GCM_SHA384'],
])('%s is %s in OpenSSL', (names, ciphers) => {
  expect(toOpenSslCiphers('ssl.ciphersuites', names.split(','))).toBe(ciphers);
});

it.each(['SSL_RSA_WITH_RC4_128_MD5', 'tls_aes_256_gcm_sha384', 'ALL', ''])('the suite "%s" is refused', (name) => {
  expect(() => toOpenSslCiphers('ssl.ciphersuites', [name])).toThrow(new RegExp(`ssl.ciphersuites.*${name}`));
});

it('a list of protocols never enables one before TLS 1.2', () => {
  expect(toProtocolRange('p', ['TLSv1.3', ' TLSv1.2'])).toEqual({ minVersion: 'TLSv1.2', maxVersion: 'TLSv1.3' });
  expect(toProtocolRange('p', ['TLSv1.1', 'TLSv1.2'])).toEqual({ minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' });
  expect(() => toProtocolRange('p', ['TLSv1.1'])).toThrow('p must include');
  expect(() => toProtocolRange('p', ['TLSv1.2', 'TLS1.3'])).toThrow('p: TLS1.3 is not');
});
