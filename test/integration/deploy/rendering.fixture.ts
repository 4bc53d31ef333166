/** Runs Helm and Compose, and reads what they render. */
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { devNull, tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';

export const REPOSITORY = fileURLToPath(new URL('../../..', import.meta.url));
export const CHART = join(REPOSITORY, 'deploy/chart');

export const EVERYTHING = {
  image: { repository: 'registry.example/zk', tag: '1', pullSecrets: [{ name: 'pull' }] },
  ...{ replicas: 5, superUserSecret: 'super', storage: { className: 'fast' }, tls: { secret: 'tls' } },
  metrics: { enabled: true, podMonitor: true },
  config: { snapCount: 1_000_000, sslQuorum: false, 'ssl.keyStore.password': 'a$(HOME)' },
  env: [{ name: 'ZOO_LOG_FORMAT', value: 'json' }],
  ...{ antiAffinity: 'preferred', nodeSelector: { disk: 'ssd' }, tolerations: [{ operator: 'Exists' }] },
  ...{ priorityClassName: 'high', podAnnotations: { note: 'a: b' } },
  ...{ commonLabels: { team: 'shop' }, commonAnnotations: { owner: 'a: b' }, podLabels: { tier: '1' } },
  serviceAccount: { create: true, annotations: { role: 'none' } },
  extraVolumes: [{ name: 'users', secret: { secretName: 'users' } }],
  extraVolumeMounts: [{ name: 'users', mountPath: '/users', readOnly: true }],
  podSecurityContext: { runAsUser: null, fsGroup: null },
};

export const run = promisify(execFile);

// biome-ignore lint/suspicious/noExplicitAny: the shape is another program's, and `only` checks it where it is read
export type Rendered = any;

/** @throws Error if `value` has a field that the caller doesn't know: the test would then run something else than users do */
export function only(what: string, value: Rendered, known: string): Rendered {
  const unknown = Object.keys(value ?? {}).filter((key) => !known.split(/\s+/).includes(key));
  if (unknown.length > 0) throw new Error(`${what}: the test doesn't understand ${unknown.join(', ')}`);
  return value ?? {};
}

/** @throws Error unless a field has the one value that the caller knows */
export function exactly(what: string, value: unknown, known: unknown): void {
  if (JSON.stringify(value) !== JSON.stringify(known))
    throw new Error(`${what}: the test doesn't understand ${JSON.stringify(value)}`);
}

/** Helm never sees the user's own cluster. */
export async function helm(words: readonly string[], kubeconfig = devNull): Promise<string> {
  const env = {
    PATH: process.env.PATH,
    HOME: kubeconfig === devNull ? tmpdir() : dirname(kubeconfig),
    KUBECONFIG: kubeconfig,
  };
  return (await run('helm', words, { env })).stdout;
}

export const flagsOf = (values: object): string[] =>
  Object.entries(values).map(([key, value]) => `--set-json=${key}=${JSON.stringify(value)}`);

/** The objects of the release `zk`. */
export async function renderChart(values: object, chart = CHART): Promise<Rendered[]> {
  const text = await helm(['template', 'zk', chart, '--namespace=shop', ...flagsOf(values)]);
  return parseAllDocuments(text).map((document) => {
    if (document.errors[0] !== undefined) throw document.errors[0];
    return document.toJS();
  });
}

/** Makes an application's chart that has `chart` as a dependency, once for each alias. @returns its folder */
export async function parentOf({ chart = CHART, aliases = [] as string[], template = '' } = {}): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'parent-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const dependencies = (aliases.length > 0 ? aliases : [undefined]).map((alias) => ({
    ...{ name: 'curator-ts', version: '*', alias },
    condition: `${alias ?? 'curator-ts'}.enabled`,
  }));
  await writeFile(
    join(folder, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }),
  );
  await cp(chart, join(folder, 'charts', basename(chart)), { recursive: true });
  await mkdir(join(folder, 'templates'));
  await writeFile(join(folder, 'templates/own.yaml'), template);
  return folder;
}

/** @param variables what a user would put into `.env` */
export async function renderCompose(files: readonly string[], variables: object): Promise<Rendered> {
  const words = [`--env-file=${devNull}`, ...files.map((file) => `--file=${file}`), 'config', '--format=json'];
  const env = { PATH: process.env.PATH, ...variables };
  const { stdout, stderr } = await run('docker-compose', words, { cwd: join(REPOSITORY, 'deploy'), env });
  if (stderr !== '') throw new Error(`docker-compose warns: ${stderr}`);
  // The output is a Compose file again, so it still has $$ for $.
  return JSON.parse(stdout.replaceAll('$$', () => '$'));
}
