/** Reads over TLS with client certificates, 50 connections x 20. Both servers get the same zoo.cfg, protocol and cipher suite. */
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { prepare, runLoad } from './load.ts';
import { TIME_SCALE } from './machine.ts';
import { freePort, type Make, MeasuredServer } from './servers.ts';

/** Java compiles its TLS code while it runs. */
const WARM_UP_SECONDS = 25 * TIME_SCALE;
const ROUND_SECONDS = 4 * TIME_SCALE;

export async function* measureTlsReads(
  make: Make,
  rounds: number,
): AsyncGenerator<{ perSecond: number; perCpuSecond: number }> {
  const folder = await mkdtemp(join(tmpdir(), 'bench-server-'));
  const tls = new CertificateAuthority().issue({ subject: 'CN=bench', hosts: ['127.0.0.1'] });
  await writeFile(join(folder, 'key.pem'), tls.key + tls.cert);
  await writeFile(join(folder, 'ca.pem'), tls.ca);
  const port = await freePort();
  await using server = await MeasuredServer.start(make, folder, {
    secureClientPort: port,
    secureClientPortAddress: '127.0.0.1',
    serverCnxnFactory: 'org.apache.zookeeper.server.NettyServerCnxnFactory',
    'ssl.keyStore.location': join(folder, 'key.pem'),
    'ssl.trustStore.location': join(folder, 'ca.pem'),
    'ssl.enabledProtocols': 'TLSv1.2',
    'ssl.ciphersuites': 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256',
  });
  await prepare(server.port);
  const cpuSeconds = async () => (await server.usage()).cpuSeconds;
  for (let round = 0; round < rounds; round++) {
    const { operationsPerSecond, operationsPerCpuSecond } = await runLoad({
      port,
      tls,
      cpuSeconds,
      connections: 50,
      window: 20,
      operation: 'get',
      seconds: ROUND_SECONDS,
      warmUpSeconds: round === 0 ? WARM_UP_SECONDS : TIME_SCALE,
    });
    yield { perSecond: operationsPerSecond, perCpuSecond: operationsPerCpuSecond };
  }
}
