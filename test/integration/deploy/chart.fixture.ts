/** Does with the output of `helm template` what the controllers of Kubernetes would do. */
import { execFileSync } from 'node:child_process';
import { chownSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { IssuedCertificate } from 'zookeeper-protocol-ts/tls';
import type { Container } from './container.fixture.ts';
import { type Deployment, filesOf, JSON_POST, reconfigure, type Site, SUPER_DIGEST } from './deployment.fixture.ts';
import { Dialer, type Endpoint } from './network.fixture.ts';
import { Pod, type Surroundings } from './pod.fixture.ts';
import { exactly, only, type Rendered, renderChart } from './rendering.fixture.ts';

/** Nothing here enforces them. `rendered.test.ts` reads them. */
const POLICIES = ['PodDisruptionBudget', 'NetworkPolicy'];
/** The test doesn't wait for `minReadySeconds`, which only makes it harder for the servers. */
const SET_FIELDS = `replicas serviceName podManagementPolicy updateStrategy minReadySeconds selector template
  volumeClaimTemplates`;

export class ChartDeployment implements Deployment {
  readonly certificateHosts = ['zk.shop.svc.cluster.local', '*.zk-members.shop.svc.cluster.local'];
  readonly #site: Site;
  readonly #values: Record<string, unknown> = { metrics: { enabled: true } };
  readonly #pods = new Map<number, Pod>();
  #objects: Rendered[] = [];
  #certificate: IssuedCertificate | undefined;
  #secretVersion = 0;
  #connections = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  setCertificate(certificate: IssuedCertificate): void {
    this.#certificate = certificate;
    this.#values.tls = { secret: 'zk-tls' };
    if (this.#objects.length > 0) this.#projectSecret();
  }

  async install(): Promise<string> {
    await this.#upgrade();
    return this.#site.network.gateway.forward(() => this.#nextEndpoint());
  }

  /** Starts one pod of a new release, as if the others could not start. @returns what reads its log */
  async startAlone(index: number): Promise<() => string> {
    this.#objects = await renderChart(this.#values);
    // It fails when the pod is deleted, because its init container never completes.
    this.create(index).catch(() => undefined);
    return () => (this.#pods.has(index) ? this.member(index).log : '');
  }

  async rollOutSuperUser(): Promise<void> {
    this.#values.superUserSecret = 'zk-super';
    await this.#upgrade();
  }

  async growToFive(): Promise<void> {
    this.#values.replicas = 5;
    await this.#upgrade();
    const lines = this.#set.template.spec.containers[0].env.find(({ name }: Rendered) => name === 'ZOO_SERVERS').value;
    await reconfigure(this.member(0), `${this.#dnsName(0)}:2181`, lines);
  }

  async recover(index: number, command: readonly string[], input?: Uint8Array): Promise<string> {
    const indexes = [...this.#pods.keys()];
    const objects = await renderChart({ ...this.#values, maintenance: `zk-${index}` });
    const specOf = (kind: string) => objects.find((object) => object.kind === kind).spec;
    exactly('the number of servers', specOf('StatefulSet').replicas, 0);
    await this.uninstall();
    for (const each of indexes) await this.remove(each);

    const { template } = specOf('Deployment');
    exactly('the claim', template.spec.volumes[0], {
      name: 'data',
      persistentVolumeClaim: { claimName: `data-zk-${index}` },
    });
    const host = await this.#site.network.addHost(undefined);
    const pod = new Pod('zk-maintenance', template, host, this.#site, this.#surroundingsOf(index));
    await pod.start();
    const { isOk, output } = await pod.container.exec(command, input);
    await pod.container.stop().finally(() => pod.delete());
    if (!isOk) throw new Error(output);

    for (const each of indexes) if (each !== index) this.deleteVolume(each);
    await Promise.all(indexes.map((each) => this.create(each)));
    return output;
  }

  async uninstall(): Promise<void> {
    await Promise.all([...this.#pods.values()].map((pod) => pod.container.stop()));
  }

  member(index: number): Container {
    return this.#pod(index).container;
  }

  async create(index: number): Promise<void> {
    const host = await this.#site.network.addHost(this.#dnsName(index));
    const pod = new Pod(`zk-${index}`, this.#set.template, host, this.#site, this.#surroundingsOf(index));
    this.#pods.set(index, pod);
    await pod.start();
  }

  async remove(index: number): Promise<void> {
    const pod = this.#pod(index);
    this.#pods.delete(index);
    await pod.delete();
  }

  deleteVolume(index: number): void {
    rmSync(this.#folderOf('data', index), { recursive: true });
  }

  async probe(index: number): Promise<{ isAlive: boolean; isReady: boolean }> {
    const pod = this.#pod(index);
    const isAlive = (await pod.passes('startupProbe')) && (await pod.passes('livenessProbe'));
    return { isAlive, isReady: await pod.passes('readinessProbe') };
  }

  untilReady(index: number): Promise<void> {
    const pod = this.#pod(index);
    const isReady = () => pod.isReady && this.#site.network.knows(pod.host) && pod.passes('readinessProbe');
    return pod.container.until('was ready', isReady);
  }

  consoleLog(): string {
    return this.member(0).log;
  }

  /** `kubectl port-forward` connects from inside the pod. */
  async callConsole(path: string, body: object): Promise<{ status: number; body: string }> {
    const dialer = await Dialer.start(this.#pod(0).host.prefix);
    const options = { ...JSON_POST, path: `/console/${path}` };
    return dialer
      .http({ host: '127.0.0.1', port: 8080 }, options, JSON.stringify(body))
      .finally(() => dialer[Symbol.asyncDispose]());
  }

  async scrape(index: number): Promise<string> {
    return (await this.#site.network.gateway.http(this.#pod(index).endpoint('metrics'), { path: '/metrics' })).body;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#pods.values()].map((pod) => pod.delete()));
  }

  /** `helm upgrade --install --wait`: creates the missing pods together, then replaces outdated ones from the last to the first. */
  async #upgrade(): Promise<void> {
    this.#objects = await renderChart(this.#values);
    const kinds = this.#objects.map(({ kind }) => kind).filter((kind) => !POLICIES.includes(kind));
    exactly('the objects', kinds, ['Service', 'Service', 'StatefulSet']);
    const { replicas, podManagementPolicy, updateStrategy, template } = this.#set;
    exactly(
      'the policies',
      [podManagementPolicy, updateStrategy],
      ['Parallel', { type: 'RollingUpdate', rollingUpdate: { partition: 0 } }],
    );
    if (this.#certificate !== undefined && this.#secretVersion === 0) this.#projectSecret();
    const indexes = Array.from({ length: replicas }, (_, index) => index);
    await Promise.all(indexes.filter((index) => !this.#pods.has(index)).map((index) => this.create(index)));
    for (const index of indexes.reverse()) {
      if (!isDeepStrictEqual(this.#pod(index).template, template)) {
        await this.member(index).stop();
        await this.remove(index);
        await this.create(index);
      }
      await this.untilReady(index);
    }
    for (const index of indexes) await this.untilReady(index);
  }

  #surroundingsOf(index: number): Surroundings {
    return {
      folderOf: (volume) => this.#folderOf(volume, index),
      secretValue: (name, key) => {
        exactly('a key of a Secret', [name, key], ['zk-super', 'digest']);
        return SUPER_DIGEST;
      },
    };
  }

  get #set(): Rendered {
    return only('the StatefulSet', this.#objects.find(({ kind }) => kind === 'StatefulSet').spec, SET_FIELDS);
  }

  #service(name: string): Rendered {
    const { spec } = this.#objects.find(({ kind, metadata }) => kind === 'Service' && metadata.name === name);
    const { labels } = this.#set.template.metadata;
    exactly(`the selector of ${name}`, { ...labels, ...spec.selector }, labels);
    return only(`the service ${name}`, spec, 'clusterIP publishNotReadyAddresses selector ports');
  }

  #dnsName(index: number): string {
    const { serviceName } = this.#set;
    const { clusterIP, publishNotReadyAddresses } = this.#service(serviceName);
    exactly("the members' service", [clusterIP, publishNotReadyAddresses], ['None', true]);
    return `zk-${index}.${serviceName}.shop.svc.cluster.local`;
  }

  /** The client service takes the ready pods in turn. */
  #nextEndpoint(): Endpoint | undefined {
    const { targetPort } = this.#service('zk').ports.find(({ port }: Rendered) => port === 2181);
    const ready = [...this.#pods.values()].filter((pod) => pod.isReady);
    return ready[this.#connections++ % ready.length]?.endpoint(targetPort);
  }

  /** A new volume belongs to root, and the kubelet opens it to `fsGroup` at each mount. */
  #folderOf(volume: string, index: number): string {
    const { volumeClaimTemplates, template } = this.#set;
    const ofPod = template.spec.volumes?.find(({ name }: Rendered) => name === volume);
    if (ofPod !== undefined) return join(this.#site.folder, volume);
    const claim = volumeClaimTemplates.find(({ metadata }: Rendered) => metadata.name === volume);
    only('a claim', claim.spec, 'accessModes resources storageClassName');
    const folder = join(this.#site.folder, `${volume}-zk-${index}`);
    mkdirSync(join(folder, 'lost+found'), { recursive: true });
    execFileSync('chgrp', ['-R', String(template.spec.securityContext.fsGroup), folder]);
    execFileSync('chmod', ['-R', 'g+rwX', folder]);
    return folder;
  }

  /** As the kubelet does: the files are links through `..data`, which moves to a new folder in one step. */
  #projectSecret(): void {
    const { volumes, securityContext } = this.#set.template.spec;
    exactly('the number of volumes', volumes.length, 1);
    const { name, secret } = only('a volume', volumes[0], 'name secret');
    exactly('the Secret', only('secret', secret, 'secretName defaultMode').secretName, 'zk-tls');
    const at = (...path: string[]) => join(this.#site.folder, name, ...path);
    const version = `..${++this.#secretVersion}`;
    mkdirSync(at(version), { recursive: true });
    for (const [file, text] of this.#certificate ? filesOf(this.#certificate) : []) {
      writeFileSync(at(version, file), text, { mode: secret.defaultMode });
      chownSync(at(version, file), 0, securityContext.fsGroup);
      if (this.#secretVersion === 1) symlinkSync(`..data/${file}`, at(file));
    }
    symlinkSync(version, at('..next'));
    renameSync(at('..next'), at('..data'));
    rmSync(at(`..${this.#secretVersion - 1}`), { recursive: true, force: true });
  }

  #pod(index: number): Pod {
    const pod = this.#pods.get(index);
    if (pod === undefined) throw new Error(`there is no pod zk-${index}`);
    return pod;
  }
}
