import { expect, it } from 'vitest';
import { admit } from './admission.ts';

const HERE = { remoteAddress: '::ffff:127.0.0.1' };
const ELSEWHERE = { remoteAddress: '192.0.2.7' };
const PROXY = new URL('https://ops.example/zk/');

it.each([
  ['local', HERE, { host: 'localhost:2180', origin: 'http://localhost:2180' }],
  ['local', { remoteAddress: '::1' }, { host: '[::1]:9000' }],
  ['local', HERE, { host: 'localhost', 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }],
  ['refused', HERE, { host: 'localhost', 'sec-fetch-site': 'same-site', 'sec-fetch-dest': 'script' }],
  ['refused', HERE, { host: 'localhost:2180', origin: 'http://localhost:3000' }],
  ['refused', HERE, { host: '127.0.0.1.other.example' }],
  ['refused', HERE, {}],
  ['refused', ELSEWHERE, { host: 'localhost', 'x-forwarded-proto': 'https' }],
  ['remote', { ...ELSEWHERE, encrypted: true }, { host: 'localhost' }],
  ['remote', HERE, { host: 'ops.example', origin: PROXY.origin }, PROXY],
  ['remote', HERE, { host: '127.0.0.1:2180', origin: PROXY.origin }, PROXY],
  ['refused', HERE, { host: 'other.example' }, PROXY],
  ['refused', ELSEWHERE, { host: 'ops.example' }, PROXY],
])('a request is %s from %j with %j', (outcome, socket, headers, publicUrl?: URL) => {
  const visit = () => admit({ method: 'GET', socket, headers }, { publicUrl, advice: '' });
  if (outcome === 'refused') expect(visit).toThrow(expect.objectContaining({ status: 403 }));
  else expect(visit().isLocal).toBe(outcome === 'local');
});
