/** What Helm and Compose render, as far as running it in `deployments.test.ts` doesn't show that. */
// @module-tag long
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { buildContext } from './image.fixture.ts';
import {
  CHART,
  flagsOf,
  helm,
  isSkipped,
  REPOSITORY,
  type Rendered,
  renderChart,
  renderCompose,
} from './rendering.fixture.ts';

const EVERYTHING = {
  image: { repository: 'registry.example/zk', tag: '1', pullSecrets: [{ name: 'pull' }] },
  ...{ replicas: 5, superUserSecret: 'super', storage: { className: 'fast' }, tls: { secret: 'tls' } },
  metrics: { enabled: true, podMonitor: true },
  config: { snapCount: 1_000_000, sslQuorum: false, 'ssl.keyStore.password': 'a$(HOME)' },
  env: [{ name: 'ZOO_LOG_FORMAT', value: 'json' }],
  ...{ antiAffinity: 'preferred', nodeSelector: { disk: 'ssd' }, tolerations: [{ operator: 'Exists' }] },
  ...{ priorityClassName: 'high', podAnnotations: { note: 'a: b' } },
  podSecurityContext: { runAsUser: null, fsGroup: null },
};

const specOf = async (kind: string, values: object = {}): Promise<Rendered> =>
  (await renderChart(values)).find((object) => object.kind === kind)?.spec;

describe.skipIf(isSkipped('the chart', ['helm']))('the chart', () => {
  it("passes helm lint, and has the package's version", async () => {
    for (const values of [{}, { replicas: 1 }, EVERYTHING]) await helm(['lint', '--strict', CHART, ...flagsOf(values)]);
    const { version } = JSON.parse(await readFile(join(REPOSITORY, 'package.json'), 'utf8'));
    expect(parse(await readFile(join(CHART, 'Chart.yaml'), 'utf8'))).toMatchObject({ appVersion: version });
  });

  it('passes values on unchanged', async () => {
    const { template, volumeClaimTemplates } = await specOf('StatefulSet', EVERYTHING);
    const { nodeSelector, tolerations, priorityClassName, image } = EVERYTHING;
    expect(template.spec).toMatchObject({
      nodeSelector,
      tolerations,
      priorityClassName,
      imagePullSecrets: image.pullSecrets,
    });
    expect(template.spec.securityContext).toEqual({ runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } });
    expect(template.metadata.annotations).toEqual(EVERYTHING.podAnnotations);
    expect(volumeClaimTemplates[0].spec.storageClassName).toBe('fast');
    const [server] = template.spec.containers;
    expect(server.image).toBe('registry.example/zk:1');
    expect(server.env).toContainEqual(EVERYTHING.env[0]);
    const settings = server.env.find(({ name }) => name === 'ZOO_CFG_EXTRA').value.split('\n');
    expect(settings).toEqual(
      expect.arrayContaining(['snapCount=1000000', 'sslQuorum=false', 'ssl.keyStore.password=a$$(HOME)']),
    );
    expect(settings).not.toContain('sslQuorum=true');
  });

  it('keeps members on separate nodes, and lets one go at a time', async () => {
    const { selector, template } = await specOf('StatefulSet');
    expect(template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution).toEqual([
      { topologyKey: 'kubernetes.io/hostname', labelSelector: selector },
    ]);
    expect(await specOf('PodDisruptionBudget')).toEqual({ maxUnavailable: 1, selector });
  });

  it('opens only the ports for clients and metrics to strangers, and neither for an empty list', async () => {
    const { selector } = await specOf('StatefulSet');
    const ofMembers = { ports: [2181, 2888, 3888, 8080].map((port) => ({ port })), from: [{ podSelector: selector }] };
    const metrics = { enabled: true };
    expect(await specOf('NetworkPolicy', { metrics })).toEqual({
      podSelector: selector,
      policyTypes: ['Ingress'],
      ingress: [
        ofMembers,
        { ports: [{ port: 2181 }], from: [{ podSelector: {} }] },
        { ports: [{ port: 7000 }], from: [{ namespaceSelector: {} }] },
      ],
    });
    const networkPolicy = { clientsFrom: [], metricsFrom: [] };
    expect((await specOf('NetworkPolicy', { metrics, networkPolicy })).ingress).toEqual([ofMembers]);
  });

  it.each([
    [{ replicas: 4 }, /replicas.*must be one of/],
    [{ replicaCount: 5 }, /replicaCount/],
    [{ tls: { enabled: true } }, /tls.*enabled/],
    [{ config: { snapCount: '1 skipACL=yes' } }, /snapCount/],
    [{ config: { 'db.autocreate': true } }, /config.db.autocreate: .* remove it/],
    [{ config: { 'server.4': 'other:2888:3888' } }, /config.server.4: /],
    [{ env: [{ name: 'ZOO_SERVERS', value: '' }] }, /depends on ZOO_SERVERS/],
    [{ metrics: { podMonitor: true } }, /needs metrics.enabled/],
  ])('refuses %j', async (values, message) => {
    await expect(renderChart(values)).rejects.toMatchObject({ stderr: expect.stringMatching(message) });
  });

  it('refuses a release whose name is no host name', async () => {
    await expect(helm(['template', 'a.b', CHART])).rejects.toThrow('becomes a host name');
  });

  it('refuses to delete voters, and to add pods that could never vote', async () => {
    const kubeconfig = await clusterWith({ replicas: 5 });
    const upgrade = (values: object) =>
      helm(
        [
          'template',
          'zk',
          CHART,
          '--dry-run=server',
          '--is-upgrade',
          '--disable-openapi-validation',
          ...flagsOf(values),
        ],
        kubeconfig,
      );
    await expect(upgrade({ replicas: 3 })).rejects.toThrow('going from 5 to 3 would delete voters');
    await expect(upgrade({ replicas: 7 })).rejects.toThrow('going from 5 to 7 needs superUserSecret');
    for (const values of [
      { replicas: 5 },
      { replicas: 3, membersRemoved: true },
      { replicas: 7, superUserSecret: 's' },
    ])
      await expect(upgrade(values)).resolves.toContain(`replicas: ${values.replicas}`);
  });
});

describe.skipIf(isSkipped('the Compose file', ['docker-compose']))('the Compose file', () => {
  it.each([[['compose.yaml']], [['compose.yaml', 'compose.tls.yaml']]])(
    '%j publishes only client ports and the console, on 127.0.0.1',
    async (files) => {
      const { services } = await renderCompose(files, { COMPOSE_PROFILES: 'five' });
      const ports = Object.values<Rendered>(services).flatMap((service) => service.ports ?? []);
      expect(new Set(ports.map(({ host_ip, target }) => `${host_ip} ${target}`))).toEqual(
        new Set(['127.0.0.1 2180', '127.0.0.1 2181']),
      );
    },
  );
});

it("the image's build sees no file of deploy/ but its own, and nothing that was installed or built", () => {
  const unwanted = buildContext().filter((file) => /^(deploy|\.git)\/|\b(node_modules|dist)\//.test(file));
  expect(unwanted).toEqual(['deploy/first-start.js']);
});

/** Starts as much of an API server as Helm needs to find the StatefulSet `zk`. @returns the path of a kubeconfig for it */
async function clusterWith(spec: object): Promise<string> {
  const kinds = [
    ['v1', 'Service', 'services'],
    ['apps/v1', 'StatefulSet', 'statefulsets'],
    ['policy/v1', 'PodDisruptionBudget', 'poddisruptionbudgets'],
    ['networking.k8s.io/v1', 'NetworkPolicy', 'networkpolicies'],
  ];
  const groups = kinds.slice(1).map(([groupVersion]) => ({
    name: groupVersion.split('/')[0],
    versions: [{ groupVersion, version: 'v1' }],
  }));
  const answers = {
    '/version': { major: '1', minor: '30', gitVersion: 'v1.30.0' },
    '/api': { kind: 'APIVersions', versions: ['v1'] },
    '/apis': { kind: 'APIGroupList', groups },
    '/apis/apps/v1/namespaces/default/statefulsets/zk': { apiVersion: 'apps/v1', kind: 'StatefulSet', spec },
  };
  for (const [groupVersion, kind, name] of kinds) {
    const resources = [{ name, kind, namespaced: true, verbs: ['get'] }];
    answers[`/${groupVersion === 'v1' ? 'api' : 'apis'}/${groupVersion}`] = { groupVersion, resources };
  }
  const server = createServer(({ url = '' }, response) => {
    const answer = answers[url.replace(/\?.*/, '')];
    response.writeHead(answer ? 200 : 404, { 'content-type': 'application/json' }).end(JSON.stringify(answer ?? {}));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const folder = await mkdtemp(join(tmpdir(), 'kubeconfig-'));
  onTestFinished(async () => {
    server.close();
    await rm(folder, { recursive: true });
  });
  const config = {
    clusters: [{ name: 'test', cluster: { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}` } }],
    contexts: [{ name: 'test', context: { cluster: 'test' } }],
    'current-context': 'test',
  };
  await writeFile(join(folder, 'config'), JSON.stringify(config));
  return join(folder, 'config');
}
