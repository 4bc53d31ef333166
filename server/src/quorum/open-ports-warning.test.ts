import { expect, test } from 'vitest';
import type { ServerConfig } from '../config/config.ts';
import { parseZooCfg } from '../config/zoo-cfg.ts';
import { openPortsWarning } from './open-ports-warning.ts';

const accounts = { mechanism: 'DIGEST-MD5', users: {} } as const;

test.each<[string, Partial<ServerConfig>, boolean]>([
  ['zk1', {}, true],
  ['zk1', { ensemble: undefined }, false],
  ['127.0.0.1', {}, false],
  ['127.0.0.1', { quorumListenOnAllIPs: true }, true],
  ['zk1', { sslQuorum: true }, false],
  ['zk1', { sslQuorum: true, portUnification: true }, true],
  ['zk1', { sslQuorum: true, quorumTls: { clientAuth: 'want' } }, true],
  ['zk1', { quorumSasl: { accounts, required: false } }, true],
  ['zk1', { quorumSasl: { accounts, required: true } }, false],
])('a member on %s with %j warns: %s', (host, options, warns) => {
  const { config } = parseZooCfg(`dataDir=/d\nserver.1=${host}:1:2\nserver.2=zk2:1:2`, {
    file: 'zoo.cfg',
    readMyid: () => '1',
  });
  expect(openPortsWarning({ ...config, ...options }) !== undefined).toBe(warns);
});

test('the warning also names the port for observers', () => {
  const text = 'dataDir=/d\nserver.1=zk1:1:2\nserver.2=zk2:1:2\nobserverMasterPort=3';
  const { config } = parseZooCfg(text, { file: 'zoo.cfg', readMyid: () => '1' });
  expect(openPortsWarning(config)).toContain('the ports 1, 3 and 2 ');
});
