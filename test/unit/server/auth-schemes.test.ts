/** The settings of the schemes `digest` and `ensemble`, from zoo.cfg to the wire. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { ErrorCode, operations } from 'zookeeper-protocol-ts';
import { parseZooCfg } from 'zookeeper-server-ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

function start(line: string) {
  const { config, warnings } = parseZooCfg(`dataDir=/d\nclientPort=1\npreAllocSize=0\n${line}`, { file: 'zoo.cfg' });
  expect(warnings).toEqual([]);
  const machine = new MemoryMachine(config);
  const client = machine.join();
  const ask = (...request: Parameters<typeof client.ask<object>>) => {
    client.ask(...request);
    machine.run();
    return client.replies.pop()?.err;
  };
  return {
    client,
    login: (scheme: string, text: string) => ask(operations.auth, { type: 0, scheme, auth: Buffer.from(text) }),
    protect: (id: string) =>
      ask(operations.setACL, { path: '/', acl: [{ perms: 31, id: { scheme: 'digest', id } }], version: -1 }),
    read: () => ask(operations.getData, { path: '/', watch: false }),
  };
}

it.each([
  ['SHA', 'sha1'],
  ['SHA-256', 'sha256'],
  ['SHA-512/256', 'sha512-256'],
  ['SHA3-256', 'sha3-256'],
])('digestAlg=%s hashes passwords with %s', (name, algorithm) => {
  const { login, protect, read } = start(`DigestAuthenticationProvider.digestAlg=${name}`);
  protect(`bob:${createHash(algorithm).update('bob:pw').digest('base64')}`);
  expect([read(), login('digest', 'bob:pw'), read()]).toEqual([ErrorCode.NO_AUTH, ErrorCode.OK, ErrorCode.OK]);
});

it('without the digest scheme, its ACLs and logins are refused, and it can not be required', () => {
  const line = 'DigestAuthenticationProvider.enabled=false';
  const { login, protect } = start(line);
  expect([protect('bob:hash'), login('digest', 'bob:pw')]).toEqual([ErrorCode.INVALID_ACL, ErrorCode.AUTH_FAILED]);
  expect(() => start(`${line}\nenforce.auth.enabled=true\nenforce.auth.schemes=digest`)).toThrow('digest');
});

const PROVIDER = 'authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider';

it.each([
  [`${PROVIDER}\nensembleAuthName=blue, green`, 'green', ErrorCode.OK],
  ['ensembleAuthName=blue', '', ErrorCode.OK],
  ['ensembleAuthName=blue', 'red', undefined],
  [PROVIDER, 'red', ErrorCode.OK],
  ['', 'red', ErrorCode.AUTH_FAILED],
])('with %j, a client that expects the ensemble %j gets the reply %s', (line, name, code) => {
  const { client, login } = start(line);
  expect([login('ensemble', name), client.isClosed]).toEqual([code, code !== ErrorCode.OK]);
});
