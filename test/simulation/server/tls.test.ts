/** The core admits clients and members by what the network reports about their certificates. */
import { expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import type { PeerCertificate } from 'zookeeper-server-ts';
import { World } from '../../support/simulator/world.ts';
import { MixedEnsemble } from '../ensemble/versions.fixture.ts';

/** The core never opens these files. */
const stores = (family: string) => [`${family}.keyStore.location=/k.pem`, `${family}.trustStore.location=/t.pem`];
const quorum = (sslQuorum: boolean, unified: boolean) => [
  ...stores('ssl.quorum'),
  `sslQuorum=${sslQuorum}`,
  `portUnification=${unified}`,
];
const TLS_ONLY = quorum(true, false);

class Stage {
  readonly log: string[] = [];
  readonly world = new World({ seed: 1, observe: (seen) => seen.kind === 'log' && this.log.push(seen.line) });
  readonly ensemble = new MixedEnsemble(this.world);

  constructor() {
    for (const name of this.ensemble.names) this.certify(name);
  }

  certify(name: string, changes: Partial<PeerCertificate> = {}): void {
    const valid = {
      subject: `CN=${name}`,
      issuer: 'CN=ca',
      hosts: [name],
      validFrom: 'May',
      validTo: 'June',
      problem: undefined,
    };
    this.world.network.setTls(name, { certificate: { ...valid, ...changes } });
  }

  async start(zooCfg: readonly string[], names = this.ensemble.names): Promise<this> {
    for (const name of names) this.ensemble.start(name, { zooCfg });
    await this.ensemble.settle();
    return this;
  }

  async as<T>(machine: string, connectString: string, run: (client: ZooKeeper) => Promise<T>): Promise<T> {
    const process = this.world.spawn(machine, { usesPromises: true });
    try {
      return await this.world.perform(process, () => run(new ZooKeeper({ connectString, ports: process.clientPorts })));
    } finally {
      this.world.kill(process);
    }
  }
}

it('an ensemble moves to TLS and back, one server at a time', async () => {
  const stage = await new Stage().start([]);
  const up = [quorum(false, true), quorum(true, true)];
  let version = 0;
  for (const step of [...up, TLS_ONLY, ...up.reverse(), []]) {
    for (const name of stage.ensemble.names) {
      await stage.start(step, [name]);
      expect((await stage.as('client', `${name}:2181`, (client) => client.setData('/', name))).version).toBe(++version);
    }
  }
  expect(stage.log.join('\n')).not.toContain('server connection refused');
});

it.each<[Partial<PeerCertificate>, string | RegExp]>([
  [{ hosts: ['a', 'b'] }, 'is for a, b; expected s1 or s2 or s3'],
  [{ problem: 'CERT_HAS_EXPIRED' }, /"CN=s3" .* has expired.* June/],
  [{ problem: 'INVALID_PURPOSE' }, 'member certificates need clientAuth too'],
  [{ problem: 'DEPTH_ZERO_SELF_SIGNED_CERT' }, 'is not trusted'],
])('a member with %j stays out until its certificate is replaced', async (changes, message) => {
  const stage = await new Stage().start(TLS_ONLY, ['s1', 's2']);
  stage.certify('s3', changes);
  stage.ensemble.start('s3', { zooCfg: TLS_ONLY });
  await stage.world.runFor(30_000);
  expect(stage.ensemble.server('s3').view().mode).toBeUndefined();
  expect(stage.log.join('\n')).toMatch(message);
  await stage.as('client', 's1:2181', (client) => client.create('/written'));
  stage.certify('s3');
  await stage.ensemble.settle();
});

it.each([
  ['clientAuth=none', false],
  ['clientHostnameVerification=false', false],
  ['hostnameVerification=false', true],
])('with ssl.quorum.%s, a member talks to a server of another name: %s', async (line, talks) => {
  const stage = new Stage();
  stage.certify('s1', { hosts: ['s3'] });
  for (const name of ['s1', 's2']) stage.ensemble.start(name, { zooCfg: [...TLS_ONLY, `ssl.quorum.${line}`] });
  await stage.world.runFor(30_000);
  expect(stage.ensemble.leader !== undefined).toBe(talks);
  expect(stage.log.join('\n').includes('is for s3; expected s1')).toBe(!talks);
});

it('x509 identities and the super user count on every member', async () => {
  const stage = await new Stage().start([
    'secureClientPort=2281',
    ...stores('ssl'),
    'X509AuthenticationProvider.superUser=CN=root',
  ]);
  for (const user of ['alice', 'bob', 'root']) stage.certify(user);
  const acl = [{ perms: 31, id: { scheme: 'auth', id: '' } }];
  await stage.as('alice', 's1:2281', (client) => client.create('/a', { acl }));
  for (const name of stage.ensemble.names) {
    const write = (user: string, port = 2281) =>
      stage.as(user, `${name}:${port}`, (client) => client.setData('/a', user));
    await write('alice');
    await write('root');
    await expect(write('bob')).rejects.toMatchObject({ code: 'NO_AUTH' });
    await expect(write('plain', 2181)).rejects.toMatchObject({ code: 'NO_AUTH' });
  }
});
