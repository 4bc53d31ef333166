/** The chart on Kubernetes' own API server, controllers and scheduler. Helm runs as a user who has only a namespace. */
// @module-tag long
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFailed } from 'vitest';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { CLUSTER_PROGRAMS, Cluster, isReady, MISSING_IMAGE } from './cluster.fixture.ts';
import { CHART, EVERYTHING, flagsOf, helm, parentOf, type Rendered, run } from './rendering.fixture.ts';

/** Each is the output of `git archive --format=tgz --prefix=curator-ts/ COMMIT:deploy/chart`. */
const FIXTURES = fileURLToPath(new URL('fixtures', import.meta.url));
const EARLIER_CHARTS = readdirSync(FIXTURES);
const earlier = (file = 'chart-96b2d67f.tgz') => join(FIXTURES, file);
const SERVICE_OF_PARENT = `
apiVersion: v1
kind: Service
metadata: { name: {{ .Release.Name }} }
spec: { ports: [{ port: 80 }] }`;
const ALL_READY = { 'zk-0': 'ready', 'zk-1': 'ready', 'zk-2': 'ready' };

let cluster: Cluster;
let namespace: string;
let namespaces = 0;

describe.skipIf(isSkipped('the chart in a cluster', ['helm', ...CLUSTER_PROGRAMS]))('the chart in a cluster', () => {
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());
  beforeEach(async () => {
    namespace = `shop-${++namespaces}`;
    cluster.holdsDeletedPods = false;
    await cluster.addNamespace(namespace);
    await cluster.setNodes(3);
    onTestFailed(async () => {
      for (const [name, pod] of Object.entries(await list('pods'))) console.error(name, stateOf(pod), reasonsOf(pod));
    });
  });

  it('comes up on one node with its defaults, and stays there through an upgrade', async () => {
    await cluster.setNodes(1);
    await expect(kubectl('get nodes')).rejects.toThrow('forbidden');
    await upgrade(CHART);
    await expect.poll(states).toEqual(ALL_READY);
    await upgrade(CHART, { logLevel: 'debug' });
    await untilRolledOut();
  });

  it('gives each member its own node if there are enough, also while one is drained', async () => {
    await upgrade(CHART);
    await expect.poll(states).toEqual(ALL_READY);
    const nodes = Object.values(await list('pods')).map(({ spec }) => spec.nodeName);
    expect(new Set(nodes).size).toBe(3);
    await cluster.cordon(nodes[0]);
    await kubectl('delete pod zk-0');
    await expect.poll(states).toEqual({ ...ALL_READY, 'zk-0': 'without a node' });
  });

  it('is accepted with all values set', async () => {
    // The cluster has no such class, and doesn't know the kind PodMonitor.
    await upgrade(CHART, { ...EVERYTHING, priorityClassName: '', metrics: { enabled: true } });
    await expect.poll(async () => Object.keys(await list('pods'))).toHaveLength(5);
  });

  describe('after a first install that hangs', () => {
    it('the command in the notes replaces the pods that have a wrong image', async () => {
      await upgrade(CHART, { image: { repository: MISSING_IMAGE } });
      const waiting = { 'zk-0': 'waiting', 'zk-1': 'waiting', 'zk-2': 'waiting' };
      await expect.poll(states).toEqual(waiting);
      const notes = await upgrade(CHART);
      const areWrong = async () =>
        Object.values(await list('pods')).map(({ spec }) => spec.containers[0].image.startsWith(MISSING_IMAGE));
      await expect.poll(areWrong).toEqual([true, true, false]);
      // Also a pod that goes before the others must return with the new image.
      await kubectl('delete pod zk-0');
      await expect.poll(areWrong).toEqual([false, true, false]);
      await expect.poll(states).toEqual(waiting);
      await follow(notes, 'delete pod');
      await untilRolledOut();
    });

    it('the notes name the value and the command for an earlier chart on one node', async () => {
      await cluster.setNodes(1);
      await upgrade(earlier());
      const sorted = async () => Object.values(await states()).sort();
      await expect.poll(sorted).toEqual(['waiting', 'without a node', 'without a node']);
      expect(await upgrade(CHART)).toContain('--set antiAffinity=preferred');
      const notes = await upgrade(CHART, { antiAffinity: 'preferred' });
      await follow(notes, 'delete pod');
      // A new pod may have met the rule of one that was still ending. The scheduler would try it again after five minutes.
      await follow(notes, 'delete pod');
      await untilRolledOut();
    });

    it('one replica comes up without any command', async () => {
      await upgrade(CHART, { image: { repository: MISSING_IMAGE } });
      await expect.poll(async () => Object.keys(await states())).toHaveLength(3);
      await expect(upgrade(CHART, { replicas: 1 })).rejects.toThrow('If the ensemble has never started, just set it');
      await upgrade(CHART, { replicas: 1, membersRemoved: true });
      await expect.poll(states).toEqual({ 'zk-0': 'ready' });
    });
  });

  describe.each(EARLIER_CHARTS)('an upgrade from %s', (file) => {
    const image = { tag: 'same' };

    it('keeps the objects, the volumes, the pods and the rule for nodes', async () => {
      await upgrade(earlier(file), { image });
      await untilRolledOut();
      const before = { kept: await identities(), template: await podTemplate() };
      for (const flags of [['--reuse-values'], []]) {
        await upgrade(CHART, { image }, flags);
        await untilRolledOut();
        expect({ kept: await identities(), template: await podTemplate() }).toEqual(before);
      }

      const { commonLabels, commonAnnotations, podLabels, serviceAccount, extraVolumes } = EVERYTHING;
      await upgrade(CHART, { commonLabels, commonAnnotations, podLabels, serviceAccount, extraVolumes });
      await untilRolledOut();
      expect(await identities()).toEqual(before.kept);
      expect((await podTemplate()).spec.affinity).toEqual(before.template.spec.affinity);
    });

    it('keeps the names of a dependency, also when the parent sets `enabled`', async () => {
      await upgrade(await parentOf({ chart: earlier(file) }));
      await untilRolledOut();
      const before = await identities();
      for (const values of [{}, { enabled: true }]) {
        await upgrade(await parentOf(), { 'curator-ts': values });
        await untilRolledOut();
        expect(await identities()).toEqual(before);
      }
    });
  });

  it("runs twice as a dependency, beside the parent's service", async () => {
    const parent = await parentOf({ aliases: ['locks', 'jobs'], template: SERVICE_OF_PARENT });
    const values = { locks: { enabled: true, replicas: 1 }, jobs: { enabled: true, replicas: 1 } };
    await upgrade(parent, { ...values, jobs: { enabled: false } });
    await upgrade(parent, values);
    await expect.poll(states).toEqual({ 'zk-jobs-0': 'ready', 'zk-locks-0': 'ready' });
    expect(
      Object.keys(await list('services'))
        .sort()
        .join(' '),
    ).toBe('zk zk-jobs zk-jobs-members zk-locks zk-locks-members');
  });

  it('refuses to rename a release, and keeps its name if the override is dropped', async () => {
    await upgrade(CHART, { fullnameOverride: 'first' });
    for (const values of [{ fullnameOverride: 'second' }, { nameOverride: 'second' }])
      await expect(upgrade(CHART, values)).rejects.toThrow('Set fullnameOverride=first');
    await upgrade(CHART);
    expect(Object.keys(await list('statefulsets'))).toEqual(['first']);
  });

  it('refuses to delete voters, and to add pods that could never vote, also during maintenance', async () => {
    for (const maintenance of ['', 'zk-0']) {
      await upgrade(CHART, { replicas: 5, maintenance });
      await expect(upgrade(CHART, { replicas: 3 })).rejects.toThrow('going from 5 to 3 would delete voters');
      await expect(upgrade(CHART, { replicas: 7 })).rejects.toThrow('going from 5 to 7 needs superUserSecret');
    }
    for (const values of [
      { replicas: 3, membersRemoved: true },
      { replicas: 7, superUserSecret: 'super' },
    ]) {
      await upgrade(CHART, values);
      expect((await list('statefulsets')).zk.spec.replicas).toBe(values.replicas);
    }
  });

  it('starts the pod for maintenance after the last server has ended, and returns with one volume', async () => {
    await upgrade(CHART);
    await untilRolledOut();
    const claims = await list('persistentvolumeclaims');

    cluster.holdsDeletedPods = true;
    const notes = await upgrade(CHART, { maintenance: 'zk-1' });
    const ending = { 'zk-0': 'ending', 'zk-1': 'ending', 'zk-2': 'ending' };
    await expect.poll(states).toEqual({ ...ending, 'zk-maintenance': 'without a node' });
    cluster.holdsDeletedPods = false;
    await expect.poll(states).toEqual({ 'zk-maintenance': 'ready' });
    await follow(notes, 'delete pvc');

    await follow(notes, 'delete deploy');
    await upgrade(CHART, { maintenance: '' }, ['--wait']);
    await expect.poll(states).toEqual(ALL_READY);
    const kept = Object.values(await list('persistentvolumeclaims')).map(
      ({ metadata }) => metadata.uid === claims[metadata.name].metadata.uid,
    );
    expect(kept).toEqual([false, true, false]);
  });

  it('starts no server before the pod for maintenance has ended', async () => {
    await upgrade(CHART, { replicas: 1 });
    await expect.poll(states).toEqual({ 'zk-0': 'ready' });
    await upgrade(CHART, { replicas: 1, maintenance: 'zk-0' }, ['--wait']);
    await expect.poll(states).toEqual({ 'zk-maintenance': 'ready' });
    cluster.holdsDeletedPods = true;
    await upgrade(CHART, { replicas: 1 });
    await expect.poll(states).toEqual({ 'zk-0': 'without a node', 'zk-maintenance': 'ending' });
  });

  it("leaves the volumes to the next install, until the manual's command deletes them", async () => {
    const uninstall = async () => {
      await helm(['uninstall', 'zk', `--namespace=${namespace}`], cluster.kubeconfig);
      await expect.poll(states).toEqual({});
    };
    await upgrade(CHART);
    await untilRolledOut();
    const claims = await identities(['persistentvolumeclaims']);
    await uninstall();
    await upgrade(CHART);
    await untilRolledOut();
    expect(await identities(['persistentvolumeclaims'])).toEqual(claims);
    await uninstall();
    await kubectl('delete pvc -l app.kubernetes.io/instance=zk,app.kubernetes.io/name=curator-ts');
    expect(await list('persistentvolumeclaims')).toEqual({});
  });
});

const list = (resource: string) => cluster.list(namespace, resource);

/** Installs or upgrades the release `zk`. @returns what Helm prints, with the notes */
function upgrade(chart: string, values: object = {}, flags: readonly string[] = ['--reset-values']): Promise<string> {
  const words = ['upgrade', '--install', 'zk', chart, `--namespace=${namespace}`, ...flagsOf(values), ...flags];
  return helm(words, cluster.kubeconfig);
}

async function kubectl(words: string, scope = `-n ${namespace} `): Promise<void> {
  const env = { PATH: process.env.PATH, HOME: dirname(cluster.kubeconfig), KUBECONFIG: cluster.kubeconfig };
  // kubectl can wait for ever if a pod is gone, and back under its name, just before the watch begins. Here that takes milliseconds.
  const names = /delete pod (.*)/.exec(words)?.[1].split(' ') ?? [];
  // A pod that the controller replaces is missing for a moment, also between this look and the command.
  await expect.poll(async () => Object.keys(await list('pods'))).toEqual(expect.arrayContaining(names));
  const pods = names.length === 0 ? [] : await identities(['pods']);
  const flags = names.length === 0 ? '' : ' --wait=false --ignore-not-found';
  await run('kubectl', `${scope}${words}${flags}`.split(' '), { env });
  for (const pod of pods.filter((each) => names.includes(each.split(' ')[0])))
    await expect.poll(() => identities(['pods'])).not.toContain(pod);
}

/** Runs a command of the notes, as it stands there. */
async function follow(notes: string, verb: string): Promise<void> {
  const [, words] = new RegExp(`kubectl (.*${verb}.*)`).exec(notes) ?? [];
  if (words === undefined) throw new Error(`the notes don't say ${verb}:\n${notes}`);
  await kubectl(words, '');
}

/** What each pod does, by its name without a random ending. */
async function states(): Promise<Record<string, string>> {
  const pods = Object.entries(await list('pods'));
  return Object.fromEntries(pods.map(([name, pod]) => [name.replace(/(?<=maintenance).*/, ''), stateOf(pod)]));
}

function stateOf(pod: Rendered): string {
  if (pod.metadata.deletionTimestamp !== undefined) return 'ending';
  if (pod.spec.nodeName !== undefined) return isReady(pod) ? 'ready' : 'waiting';
  // A pod that only waits for its new volume will get a node.
  return /didn't (match|satisfy)/.test(reasonsOf(pod)) ? 'without a node' : 'new';
}

const reasonsOf = (pod: Rendered): string => JSON.stringify(pod.status.conditions ?? []);

async function untilRolledOut(): Promise<void> {
  const progress = async () => {
    const { metadata, status } = (await list('statefulsets')).zk;
    return [metadata.generation - status.observedGeneration, status.updatedReplicas, status.availableReplicas];
  };
  await expect.poll(progress).toEqual([0, 3, 3]);
}

const podTemplate = async (): Promise<Rendered> => (await list('statefulsets')).zk.spec.template;

/** An object that was deleted and made again has another id. */
async function identities(resources = ['statefulsets', 'services', 'persistentvolumeclaims']): Promise<string[]> {
  const objects = (await Promise.all(resources.map(list))).flatMap(Object.values);
  return objects.map(({ metadata }) => `${metadata.name} ${metadata.uid}`);
}
