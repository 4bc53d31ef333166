import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { MarshallingError } from 'zookeeper-protocol-ts';
import { isX500Name } from '../tree/x500-name.ts';
import { namesHost } from './admission.ts';
import { certificateNames, x500Name } from './certificate-names.ts';

const recorded: {
  names: { what: string; der: string; id: string }[];
  accepted: { texts: Record<string, string | null> };
} = JSON.parse(readFileSync(new URL('../../fixtures/x509-names.json', import.meta.url), 'utf8'));

it.each(recorded.names)('writes recorded name %# as Java does, and an ACL accepts it', ({ der, id }) => {
  expect(x500Name(Buffer.from(der, 'hex'))).toBe(id);
  expect(isX500Name(id)).toBe(true);
});

it.each(Object.entries(recorded.accepted.texts))('an ACL accepts "%s" if Java does', (text, parsed) => {
  expect(isX500Name(text)).toBe(parsed !== null);
});

it.each(['', '30', '3005', '30800000', '3084ffffffff', '30023000'])('rejects the certificate "%s"', (hex) => {
  expect(() => certificateNames(Buffer.from(hex, 'hex'))).toThrow(MarshallingError);
});

it.each([
  ['ZK1.example', 'zk1.example.', true],
  ['*.example', 'zk1.example', true],
  ['zk*.example', 'zk1.example', true],
  ['*.example', 'a.zk1.example', false],
  ['*.example', 'example', false],
  ['*.*', 'zk1.example', false],
  ['zk*k', 'zk', false],
  ['*.0.0.1', '10.0.0.1', false],
  ['0000:0000:0000:0000:0000:0000:0000:0001', '::1', true],
  ['10.0.0.2', '10.0.0.1', false],
])('a certificate for %s fits the host %s: %s', (name, host, fits) => expect(namesHost(name, host)).toBe(fits));
