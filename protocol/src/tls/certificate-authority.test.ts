import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { CertificateAuthority } from './certificate-authority.ts';

const authority = new CertificateAuthority();

it('OpenSSL reads back what a certificate was issued with', () => {
  const { cert, ca } = authority.issue({
    subject: 'CN=Müller,O=Acme\\, Inc.',
    hosts: ['zk1.example', '127.0.0.1', '::1', '2001:db8::a:1'],
    notBefore: new Date('2001-02-03T04:05:06Z'),
    notAfter: new Date('2061-01-01T00:00:00Z'),
    usages: ['clientAuth'],
  });
  const read = new X509Certificate(cert);
  expect(read.verify(new X509Certificate(ca).publicKey)).toBe(true);
  expect([read.subject, read.validFrom, read.validTo, read.keyUsage, read.ca, read.subjectAltName]).toEqual([
    'O=Acme\\, Inc.\nCN=Müller',
    'Feb  3 04:05:06 2001 GMT',
    'Jan  1 00:00:00 2061 GMT',
    ['1.3.6.1.5.5.7.3.2'],
    false,
    'DNS:zk1.example, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1, IP Address:2001:DB8:0:0:0:0:A:1',
  ]);
});

it.each([
  [undefined, 'subject'],
  [{ subject: 'bob' }, 'CN=bob'],
  [{ subject: 'CN=a', host: 'a' }, 'unknown option host'],
  [{ subject: 'CN=a', hosts: 'a' }, 'hosts'],
  [{ subject: 'CN=a', notAfter: 5 }, 'notAfter'],
  [{ subject: 'CN=a', usages: ['client'] }, 'usages'],
])('the options %j are refused', (options, message) => {
  expect(() => authority.issue(options as never)).toThrow(message);
});
