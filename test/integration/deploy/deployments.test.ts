/** The image, the chart and the Compose file, run as docs/operate/deploy.md says. Namespaces stand in for the container engine. */
// @module-tag long
import { X509Certificate } from 'node:crypto';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { Database } from '../../../server/src/database.ts';
import { apply, createTxn, snapshotOf } from '../../../server/src/storage/snapshot.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { whyNoNamespaces } from '../ensemble/network-namespaces.fixture.ts';
import { ChartDeployment } from './chart.fixture.ts';
import { ComposeDeployment } from './compose.fixture.ts';
import { adoptVolume, Container, type Image, logsBeside } from './container.fixture.ts';
import type { Deployment, Site } from './deployment.fixture.ts';
import { buildImage } from './image.fixture.ts';
import { Members } from './members.fixture.ts';
import { Network } from './network.fixture.ts';
import { connectTo, Workload } from './workload.fixture.ts';

const DEPLOYMENTS = [
  { name: 'the chart', Kind: ChartDeployment },
  { name: 'the Compose file', Kind: ComposeDeployment },
];
const THREE = [0, 1, 2];
const FIVE = [0, 1, 2, 3, 4];
/** For what must not happen. An election takes a fraction of this time. */
const OBSERVATION_MS = 3000;

let folder: string;
let image: Image;

describe.skipIf(isSkipped('deployments', ['helm', 'docker-compose', 'setpriv'], whyNoNamespaces()))('deploy/', () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'deploy-'));
    image = await buildImage(folder);
  });
  afterAll(() => rm(folder, { recursive: true, force: true }));

  it('the image serves alone under any user id of group 0, and can write only its volume', async () => {
    const site = await newSite();
    const volume = { source: join(site.folder, 'data'), target: '/data', isReadOnly: false };
    await mkdir(volume.source);
    adoptVolume(image, volume);
    const host = await site.network.addHost('alone');
    const start = async (): Promise<Container> => {
      const container = await Container.start(image, host, {
        ...{ hostname: 'alone', command: [...image.entrypoint, ...image.cmd], env: {}, mounts: [volume] },
        ...{ user: { uid: 54_321, gid: 0, groups: [] }, memoryLimit: '192Mi', graceMs: 30_000 },
      });
      onTestFinished(() => container.kill());
      await container.until('was healthy', async () => (await container.exec(image.healthcheck)).isOk);
      return container;
    };
    const first = await start();
    expect((await first.exec(['touch', '/opt/curator-ts/file'])).output).toContain('Read-only file system');
    expect((await first.exec(['cat', '/proc/1/cmdline'])).output).toMatch(/^node\0/);
    expect(await first.exec(['zkcli', 'create', '/kept', 'value'])).toMatchObject({ isOk: true });
    await first.stop();

    const second = await start();
    expect((await second.exec(['zkcli', 'get', '/kept'])).output).toContain('value');
    await second.stop();
  });

  it('a pod of the chart that waits for the others names the command that replaces them', async () => {
    const deployment = ended(new ChartDeployment(await newSite()));
    const log = await deployment.startAlone(2);
    await expect.poll(log).toContain('\n    kubectl -n shop delete pod zk-0 zk-1 zk-2\n');
    expect(log()).toContain('antiAffinity=preferred');
  });

  describe.each(DEPLOYMENTS)('$name', ({ Kind }) => {
    it('keeps writes and a lock through a rolling restart, a lost volume, a new certificate and growth', async () => {
      const site = await newSite();
      const deployment: Deployment = ended(new Kind(site));
      const authority = new CertificateAuthority();
      const issue = (subject: string) => authority.issue({ subject, hosts: deployment.certificateHosts });
      const tls = { ...authority.issue({ subject: 'CN=app' }), servername: deployment.certificateHosts[0] };
      const members = new Members(site, deployment, tls);

      deployment.setCertificate(issue('CN=first'));
      const workload = ended(await Workload.start(await deployment.install(), tls));
      await workload.expectUndisturbed('the first start');
      // The console in a pod has no client certificate.
      if (deployment instanceof ComposeDeployment) await expectConsole(deployment);
      await expect(new Members(site, deployment).ask(0, 'srvr').catch(() => '')).resolves.not.toContain('Mode');

      await deployment.rollOutSuperUser();
      await workload.expectUndisturbed('a rolling restart');

      await loseVolume(deployment, await members.leaderAmong(THREE));
      await workload.expectUndisturbed("the loss of the leader's volume");

      const renewed = issue('CN=renewed');
      deployment.setCertificate(renewed);
      const { fingerprint } = new X509Certificate(renewed.cert);
      for (const index of THREE)
        for (const port of [2181, 2888, 3888])
          await expect.poll(() => members.fingerprint(index, port), { interval: 500 }).toBe(fingerprint);
      await workload.expectUndisturbed('a new certificate');

      await deployment.growToFive();
      await members.expectVoters(FIVE);
      await workload.expectUndisturbed('growth');

      // Only if the new members vote can the others go on without two of the first three.
      for (const index of [0, 1]) await crash(deployment, index);
      await workload.expectUndisturbed('two crashes');
      deployment.deleteVolume(0);
      for (const index of [0, 1]) await deployment.create(index);
      for (const index of [0, 1]) await deployment.untilReady(index);
      await members.expectVoters(FIVE);
      await workload.expectUndisturbed('a lost volume among five');

      for (const index of FIVE) await members.expectWrites(index, [...workload.acknowledged]);
      await workload[Symbol.asyncDispose]();
      await deployment.uninstall();
    });

    it('starts with its defaults, and elects no leader with the vote of a member that lost its volume', async () => {
      const site = await newSite();
      const deployment: Deployment = ended(new Kind(site));
      const members = new Members(site, deployment);
      const servers = await deployment.install();
      const logs = () => THREE.map((index) => deployment.member(index).log);
      // Lines about the start may still come. Lines about probes would come in every round.
      const linesOfProbes = async (): Promise<string[]> => {
        const before = logs();
        for (const index of THREE) expect(await deployment.probe(index)).toEqual({ isAlive: true, isReady: true });
        return logs().map((log, index) => log.slice(before[index]?.length));
      };
      await expect.poll(linesOfProbes).toEqual(['', '', '']);
      await expectConsole(deployment);
      if (deployment instanceof ChartDeployment) expect(await deployment.scrape(0)).toMatch(/^znode_count /m);

      // Only members 0 and 1 get the write, and member 1 forgets it. Members 1 and 2 would be a majority.
      await crash(deployment, 2);
      const client = ended(await connectTo(servers));
      await client.create('/writes');
      await client.create('/writes/acknowledged');
      await client.close();
      for (const index of [0, 1]) await crash(deployment, index);
      deployment.deleteVolume(1);
      // Member 1 is alone at first, and must not conclude that the ensemble is new.
      await Promise.all([deployment.create(1), sleep(OBSERVATION_MS).then(() => deployment.create(2))]);
      for (const index of [1, 2])
        await expect.poll(() => members.ask(index, 'srvr')).toMatch(/not currently serving|Mode/);
      await sleep(OBSERVATION_MS);
      for (const index of [1, 2]) expect(await deployment.probe(index)).toEqual({ isAlive: true, isReady: false });

      await deployment.create(0);
      for (const index of THREE) await deployment.untilReady(index);
      for (const index of THREE) await members.expectWrites(index, ['acknowledged']);

      // After the loss of a majority, the operator goes on with the survivor.
      expect(await deployment.recover(0, ['zkserver', 'recover'])).toContain('new fencing tokens are above');
      for (const index of THREE) await deployment.untilReady(index);
      for (const index of THREE) await members.expectWrites(index, ['acknowledged']);
    });

    it('restores a backup into a new installation', async () => {
      const site = await newSite();
      const deployment: Deployment = ended(new Kind(site));
      await deployment.install();
      const database = new Database();
      for (const path of ['/writes', '/writes/restored']) apply(database, createTxn(path));
      const [, backup] = snapshotOf(database);
      await deployment.recover(1, ['zkserver', 'recover', '--from', '-'], backup);
      for (const index of THREE) await deployment.untilReady(index);
      for (const index of THREE) await new Members(site, deployment).expectWrites(index, ['restored']);
    });
  });
});

async function newSite(): Promise<Site> {
  const own = await mkdtemp(join(folder, 'site-'));
  const earlier = logsBeside(image);
  onTestFailed(() => {
    for (const [name, log] of logsBeside(image)) if (!earlier.has(name)) console.error(`--- ${name}\n${log}`);
  });
  return { image, folder: own, network: ended(await Network.start(own)) };
}

/** Ends it after the test, also after a timeout, which `await using` would miss. */
function ended<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => void (await resource[Symbol.asyncDispose]()));
  return resource;
}

async function crash(deployment: Deployment, index: number): Promise<void> {
  await deployment.member(index).kill();
  await deployment.remove(index);
}

async function loseVolume(deployment: Deployment, index: number): Promise<void> {
  await crash(deployment, index);
  deployment.deleteVolume(index);
  await deployment.create(index);
  await deployment.untilReady(index);
}

async function expectConsole(deployment: Deployment): Promise<void> {
  const [, token] = /The console is at http:\/\/127\.0\.0\.1:\d+\/\S*\?token=(\w+)/.exec(deployment.consoleLog()) ?? [];
  expect(token, deployment.consoleLog()).toBeDefined();
  const call = (name: string, body = {}) => deployment.callConsole(`api/${name}`, { page: 'test', ...body });
  expect(await call('hello')).toMatchObject({ status: 401 });
  expect(await call('hello?token=wrong')).toMatchObject({ status: 401 });
  const { ensembles } = JSON.parse((await call(`hello?token=${token}`)).body);
  const tree = async () =>
    (await call(`poll?token=${token}`, { ensembles, queries: [{ open: ['/'], rowsFrom: 0 }] })).body;
  await expect.poll(tree, { interval: 500 }).toContain('"/zookeeper"');
}
