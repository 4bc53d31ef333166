/**
 * Kubernetes' own etcd, API server, controllers and scheduler, on 127.0.0.1.
 * The nodes are only objects, and no container runs: this file reports what a kubelet would, and provides the volumes.
 */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import type { Rendered } from './rendering.fixture.ts';

export const CLUSTER_PROGRAMS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl'];
/** A pod with this repository never starts. */
export const MISSING_IMAGE = 'registry.example/missing';

/** Without the controller for nodes, which would evict the pods of a node that has no kubelet. */
const CONTROLLERS = `statefulset deployment replicaset garbagecollector serviceaccount persistentvolume-binder
  pvc-protection`.split(/\s+/);
/** A bound for what never happens. */
const PATIENCE_MS = 120_000;

export const isReady = (pod: Rendered): boolean =>
  pod.status.conditions?.some(({ type, status }: Rendered) => type === 'Ready' && status === 'True') ?? false;

export class Cluster {
  /** While this is set, a deleted pod stays, like one whose server takes long to stop. */
  holdsDeletedPods = false;
  readonly #folder: string;
  readonly #tokens = { admin: randomUUID(), deployer: randomUUID() };
  readonly #certificate = new CertificateAuthority().issue({ subject: 'CN=api', hosts: ['127.0.0.1'] });
  readonly #processes: GuardedProcess[] = [];
  /** The ensembles that have had their first start. */
  readonly #started = new Set<string>();
  #url = '';
  #kubelet: Promise<void> | undefined;
  #isClosed = false;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  static async start(): Promise<Cluster> {
    const cluster = new Cluster(await mkdtemp(join(tmpdir(), 'cluster-')));
    try {
      await cluster.#start();
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** For a user who may do everything in the namespaces of {@link addNamespace}, and can't see the nodes. */
  get kubeconfig(): string {
    return join(this.#folder, 'deployer/config');
  }

  async addNamespace(name: string): Promise<void> {
    await this.#call('POST', '/api/v1/namespaces', { metadata: { name } });
    await this.#call('POST', `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/rolebindings`, {
      metadata: { name: 'deployer' },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'User', name: 'deployer' }],
    });
  }

  /** Replaces all nodes. */
  async setNodes(count: number): Promise<void> {
    await this.#call('DELETE', '/api/v1/nodes');
    for (let index = 0; index < count; index++) {
      const name = `node-${index}`;
      await this.#call('POST', '/api/v1/nodes', {
        metadata: { name, labels: { 'kubernetes.io/hostname': name, 'kubernetes.io/os': 'linux' } },
        status: { capacity: { cpu: '100', memory: '100Gi', pods: '100' } },
      });
    }
  }

  async cordon(node: string): Promise<void> {
    const taints = [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }];
    await this.#call('PATCH', `/api/v1/nodes/${node}`, { spec: { unschedulable: true, taints } });
  }

  /** @param resource such as `pods`, or `statefulsets`. @returns the objects, by name */
  async list(namespace: string, resource: string): Promise<Record<string, Rendered>> {
    const group = resource === 'statefulsets' ? 'apis/apps' : 'api';
    const { items } = await this.#call('GET', `/${group}/v1/namespaces/${namespace}/${resource}`);
    return Object.fromEntries(items.map((item: Rendered) => [item.metadata.name, item]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    try {
      await this.#kubelet;
    } finally {
      await Promise.all(this.#processes.map((process) => process.end('SIGKILL')));
      await rm(this.#folder, { recursive: true });
    }
  }

  async #start(): Promise<void> {
    const at = (name: string) => join(this.#folder, name);
    const [port, ...etcdPorts] = await freePorts(3);
    const [etcd, peer] = etcdPorts.map((each) => `http://127.0.0.1:${each}`);
    this.#url = `https://127.0.0.1:${port}`;
    const { admin, deployer } = this.#tokens;
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    await writeFile(at('accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
    await writeFile(at('tokens'), `${admin},admin,1,system:masters\n${deployer},deployer,2\n`);
    for (const [name, pem] of Object.entries(this.#certificate)) await writeFile(at(name), pem);
    for (const [name, token] of Object.entries(this.#tokens)) {
      await mkdir(at(name));
      const config = {
        clusters: [{ name, cluster: { server: this.#url, 'certificate-authority': at('ca') } }],
        users: [{ name, user: { token } }],
        contexts: [{ name, context: { cluster: name, user: name } }],
        'current-context': name,
      };
      await writeFile(at(`${name}/config`), JSON.stringify(config), { mode: 0o600 });
    }

    await this.#run('etcd', {
      'data-dir': at('etcd'),
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': `default=${peer}`,
    });
    const apiServer = await this.#run('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': port,
      // It would refuse to advertise the loopback.
      'endpoint-reconciler-type': 'none',
      'service-cluster-ip-range': '10.0.0.0/24',
      'tls-cert-file': at('cert'),
      'tls-private-key-file': at('key'),
      'token-auth-file': at('tokens'),
      'authorization-mode': 'RBAC',
      'service-account-issuer': this.#url,
      'service-account-key-file': at('accounts.key'),
      'service-account-signing-key-file': at('accounts.key'),
      'disable-admission-plugins': 'TaintNodesByCondition',
    });
    const deadline = performance.now() + PATIENCE_MS;
    while ((await this.#send('GET', '/readyz').catch(() => undefined))?.status !== 200) {
      if (apiServer.hasExited || performance.now() > deadline)
        throw new Error(`the API server did not start:\n${await readFile(at('log'), 'utf8')}`);
      await sleep(200);
    }
    const common = { kubeconfig: at('admin/config'), 'secure-port': 0, 'leader-elect': false };
    await this.#run('kube-controller-manager', {
      ...common,
      controllers: CONTROLLERS,
      'pvclaimbinder-sync-period': '1s',
      'flex-volume-plugin-dir': at('plugins'),
    });
    await this.#run('kube-scheduler', common);
    this.#kubelet = this.#actAsKubelet();
  }

  /** It gets no variables, so it finds no other cluster and no proxy. */
  async #run(program: string, flags: object): Promise<GuardedProcess> {
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const command = ['env', '-i', `PATH=${process.env.PATH}`, program, ...words];
    const started = await GuardedProcess.start(command, join(this.#folder, 'log'));
    this.#processes.push(started);
    return started;
  }

  async #actAsKubelet(): Promise<void> {
    for (; !this.#isClosed; await sleep(200)) {
      for (const claim of (await this.#call('GET', '/api/v1/persistentvolumeclaims')).items) {
        if (claim.status.phase === 'Pending') await this.#provide(claim);
        else await this.#remindScheduler(claim);
      }
      const { items } = await this.#call('GET', '/api/v1/pods?fieldSelector=spec.nodeName!=');
      const running = items.filter(
        ({ metadata, spec }: Rendered) =>
          metadata.deletionTimestamp === undefined && !spec.containers[0].image.startsWith(MISSING_IMAGE),
      );
      for (const pod of items) {
        const { namespace, name, uid, deletionTimestamp } = pod.metadata;
        const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
        if (deletionTimestamp !== undefined && !this.holdsDeletedPods)
          await this.#report('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } });
        if (!running.includes(pod) || isReady(pod) || !this.#hasQuorum(pod, running)) continue;
        // It has been ready for long, so nobody waits for `minReadySeconds`.
        const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' }];
        const { resourceVersion } = pod.metadata;
        const status = { phase: 'Running', conditions };
        await this.#report('PATCH', `${path}/status`, { metadata: { resourceVersion }, status });
      }
    }
  }

  /** As `deployments.test.ts` shows for real: the first start needs all members, and a later one needs a majority. */
  #hasQuorum(pod: Rendered, running: readonly Rendered[]): boolean {
    if (pod.spec.containers[0].readinessProbe === undefined) return true;
    const ensembleOf = ({ metadata, spec }: Rendered) => `${spec.subdomain}.${metadata.namespace}`;
    const present = running.filter((each) => ensembleOf(each) === ensembleOf(pod)).length;
    const [, ...members] = pod.spec.initContainers[0].args;
    if (present === members.length) this.#started.add(ensembleOf(pod));
    return this.#started.has(ensembleOf(pod)) && present > members.length / 2;
  }

  async #provide({ metadata: { namespace, name, uid }, spec }: Rendered): Promise<void> {
    await this.#report('POST', '/api/v1/persistentvolumes', {
      metadata: { name: uid },
      spec: {
        accessModes: spec.accessModes,
        capacity: spec.resources.requests,
        claimRef: { namespace, name, uid },
        storageClassName: spec.storageClassName,
        hostPath: { path: join(this.#folder, uid) },
      },
    });
  }

  /**
   * The scheduler can hear that a claim is bound before its own cache shows that. It then tries the pod in vain, and not
   * again for five minutes. One more change of the claim makes it try again.
   */
  async #remindScheduler({ metadata: { namespace, name, annotations } }: Rendered): Promise<void> {
    if (annotations?.reminded !== undefined) return;
    const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}`;
    await this.#report('PATCH', path, { metadata: { annotations: { reminded: 'yes' } } });
  }

  /** The object may have changed or gone since it was listed. The next round sees that. */
  async #report(method: string, path: string, body: object): Promise<void> {
    await this.#call(method, path, body, [404, 409]);
  }

  async #call(method: string, path: string, body?: object, tolerated: number[] = []): Promise<Rendered> {
    const { status, answer } = await this.#send(method, path, body);
    if (status >= 300 && !tolerated.includes(status)) throw new Error(`${method} ${path}: ${answer}`);
    return JSON.parse(answer);
  }

  async #send(method: string, path: string, body?: object): Promise<{ status: number; answer: string }> {
    const content = body === undefined ? '' : JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${this.#tokens.admin}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(content),
    };
    const sent = request(this.#url + path, { method, headers, ca: this.#certificate.ca }).end(content);
    const [response] = await once(sent, 'response');
    return { status: response.statusCode, answer: await text(response) };
  }
}
