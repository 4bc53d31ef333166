import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';

/** Settings and flags that protect all ports with TLS and SASL. Their files go into the folder. */
export function protection(folder: string): { extra: string[]; JVMFLAGS: string } {
  const own = new CertificateAuthority().issue({ subject: 'CN=zk', hosts: ['localhost', '127.0.0.1'] });
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
  const jaas = `QuorumServer { ${module} user_a="b"; }; QuorumLearner { ${module} username="a" password="b"; };`;
  for (const [name, text] of Object.entries({ 'own.pem': own.key + own.cert, 'ca.pem': own.ca, jaas }))
    writeFileSync(join(folder, name), text);
  const stores = ['ssl', 'ssl.quorum'].flatMap((family) => [
    `${family}.keyStore.location=${join(folder, 'own.pem')}`,
    `${family}.trustStore.location=${join(folder, 'ca.pem')}`,
  ]);
  const sasl = ['enableSasl', 'learnerRequireSasl', 'serverRequireSasl'].map((name) => `quorum.auth.${name}=true`);
  return { extra: [...stores, ...sasl], JVMFLAGS: `-Djava.security.auth.login.config=${join(folder, 'jaas')}` };
}
