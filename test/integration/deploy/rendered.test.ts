/** What Helm and Compose render, as far as running it in `deployments.test.ts` doesn't show that. */
// @module-tag long
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { buildContext } from './image.fixture.ts';
import {
  CHART,
  EVERYTHING,
  flagsOf,
  helm,
  parentOf,
  REPOSITORY,
  type Rendered,
  renderChart,
  renderCompose,
} from './rendering.fixture.ts';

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
    expect(server.volumeMounts).toContainEqual(EVERYTHING.extraVolumeMounts[0]);
    expect(template.spec.volumes).toContainEqual(EVERYTHING.extraVolumes[0]);
    expect(template.metadata.labels).toMatchObject({ ...EVERYTHING.commonLabels, ...EVERYTHING.podLabels });
    const settings = server.env.find(({ name }) => name === 'ZOO_CFG_EXTRA').value.split('\n');
    expect(settings).toEqual(
      expect.arrayContaining(['snapCount=1000000', 'sslQuorum=false', 'ssl.keyStore.password=a$$(HOME)']),
    );
    expect(settings).not.toContain('sslQuorum=true');
  });

  it('keeps members on separate nodes where it sees no cluster, and lets one go at a time', async () => {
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
    [{ fullnameOverride: 'a.b' }, /a.b becomes a host name/],
    [{ maintenance: 'zk-3' }, /name one of the pods zk-0 zk-1 zk-2/],
    [{ podLabels: { 'app.kubernetes.io/name': 'other' } }, /podLabels: the chart selects/],
    [{ commonLabels: { 'app.kubernetes.io/instance': 'other' } }, /commonLabels: the chart selects/],
    [{ extraVolumes: [{ name: 'data' }] }, /its own volume data/],
    [{ extraVolumeMounts: [{ name: 'log', mountPath: '/data/version-2' }] }, /would hide the member's data/],
  ])('refuses %j', async (values, message) => {
    await expect(renderChart(values)).rejects.toMatchObject({ stderr: expect.stringMatching(message) });
  });

  it('refuses a release whose name is no host name', async () => {
    await expect(helm(['template', 'a.b', CHART])).rejects.toThrow('becomes a host name');
  });

  it('renders a volume template that has its kind, and no label that could change', async () => {
    const [{ spec: _, ...head }] = (await specOf('StatefulSet', EVERYTHING)).volumeClaimTemplates;
    expect(head).toEqual({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' } });
  });

  it('puts common labels and annotations on all objects, and into no selector', async () => {
    const objects = await renderChart({ ...EVERYTHING, maintenance: 'zk-0' });
    expect(new Set(objects.map(({ kind }) => kind)).size).toBe(7);
    for (const { metadata, spec } of objects) {
      expect(metadata).toMatchObject({ labels: EVERYTHING.commonLabels, annotations: EVERYTHING.commonAnnotations });
      expect(JSON.stringify(spec?.selector ?? spec?.podSelector ?? {})).not.toMatch(/team|tier/);
    }
  });

  it.each([
    [{}, undefined, []],
    [{ name: 'given' }, 'given', []],
    [{ create: true }, 'zk', [{ name: 'zk' }]],
    [{ create: true, name: 'own', annotations: { a: 'b' } }, 'own', [{ name: 'own', annotations: { a: 'b' } }]],
  ])('follows serviceAccount: %j', async (serviceAccount, name, created) => {
    expect((await specOf('StatefulSet', { serviceAccount })).template.spec.serviceAccountName).toBe(name);
    const accounts = (await renderChart({ serviceAccount })).filter(({ kind }) => kind === 'ServiceAccount');
    expect(accounts.map(({ metadata }) => metadata)).toMatchObject(created);
  });

  it("gives the pod for maintenance a member's name, volume and settings, but not its services", async () => {
    const values = { ...EVERYTHING, maintenance: 'zk-4' };
    const [members, { template }] = [await specOf('StatefulSet', values), await specOf('Deployment', values)];
    const { containers, volumes, initContainers: _, affinity: __, ...shared } = members.template.spec;
    const { image, env, volumeMounts, resources } = containers[0];
    expect(template.spec).toMatchObject({
      ...shared,
      hostname: 'zk-4',
      containers: [{ image, env, volumeMounts, resources }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-zk-4' } }, ...volumes],
    });
    expect(template.metadata.labels).not.toMatchObject(members.selector.matchLabels);
  });

  it.each([
    [{ nameOverride: 'keeper' }, 'zk-keeper'],
    [{ nameOverride: 'keeper', fullnameOverride: 'own' }, 'own'],
  ])('with %j, only the selector has the name of the release', async (names, name) => {
    const objects = await renderChart({ ...EVERYTHING, ...names, image: {}, maintenance: `${name}-0` });
    const text = JSON.stringify(objects).replaceAll('"app.kubernetes.io/instance":"zk"', '');
    expect(text).toContain(`server.1=${name}-0.${name}-members.shop.svc`);
    expect(text.replaceAll(name, '')).not.toMatch(/\bzk\b/);
  });

  describe('as a dependency', () => {
    const namesOf = (objects: Rendered[]) => [...new Set(objects.map(({ metadata }) => metadata.name))].sort();

    it.each([
      [{}, ['zk', 'zk-members']],
      [{ enabled: true }, ['zk-curator-ts', 'zk-curator-ts-members']],
      [{ enabled: true, fullnameOverride: 'zk' }, ['zk', 'zk-members']],
      [{ enabled: false }, []],
    ])('with %j, it has the names %j', async (values, names) => {
      expect(namesOf(await renderChart({ 'curator-ts': values }, await parentOf()))).toEqual(names);
    });

    it('makes a host name of its alias', async () => {
      const objects = await renderChart({ my_Locks: { enabled: true } }, await parentOf({ aliases: ['my_Locks'] }));
      expect(namesOf(objects)).toEqual(['zk-my-locks', 'zk-my-locks-members']);
    });

    it.each([
      [{ enabled: true }, 'acme/zk', 'mirror.example/acme/zk:1', ['own', 'a', 'b']],
      [{ enabled: true }, 'registry.example:5000/acme/zk', 'mirror.example/acme/zk:1', ['own', 'a', 'b']],
      [{}, 'acme/zk', 'acme/zk:1', ['own']],
    ])("with %j and %s, it pulls %s under the parent's global values", async (values, repository, image, secrets) => {
      const global = { imageRegistry: 'mirror.example', imagePullSecrets: ['a', { name: 'b' }, 'own'], other: 1 };
      const own = { ...values, image: { repository, tag: '1', pullSecrets: [{ name: 'own' }] } };
      const objects = await renderChart({ global, 'curator-ts': own }, await parentOf());
      expect(objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec).toMatchObject({
        imagePullSecrets: secrets.map((name) => ({ name })),
        initContainers: [{ image }],
        containers: [{ image }],
      });
    });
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
