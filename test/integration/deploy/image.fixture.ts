/**
 * Builds deploy/Dockerfile into a folder, without an engine. This machine's /usr and Node stand in for the base image.
 * Steps of the last stage run inside that folder. Those of earlier stages need the npm registry, so they run on this machine.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type Image, inRoot } from './container.fixture.ts';
import { exactly, REPOSITORY, run } from './rendering.fixture.ts';

const NODE_FOLDER = dirname(realpathSync(process.execPath));

export async function buildImage(folder: string): Promise<Image> {
  const stages = new Map<string, Image>();
  let image: Image | undefined;
  let isLast = false;
  for (const [instruction, rest] of instructionsOf(readFileSync(join(REPOSITORY, 'deploy/Dockerfile'), 'utf8'))) {
    const words = rest.split(/\s+/);
    if (instruction === 'FROM') {
      const [base = '', , name] = words;
      exactly('FROM', base.replace(/\d+/, 'N'), 'node:N-slim');
      isLast = name === undefined;
      image = baseImage(join(folder, name ?? 'image'));
      stages.set(`--from=${name}`, image);
    } else if (image === undefined) throw new Error(`${instruction} comes before FROM`);
    else if (instruction === 'COPY') copy(words, image, stages);
    else if (instruction === 'RUN') await (isLast ? runInside(rest, image) : runOutside(rest, image));
    else describe(image, instruction, rest);
  }
  if (image === undefined || !isLast) throw new Error('the Dockerfile has no last stage');
  return image;
}

const instructionsOf = (text: string): [string, string][] =>
  [...text.replaceAll('\\\n', '').matchAll(/^([^#\s]+) (.*)$/gm)].map(([, name = '', rest = '']) => [name, rest]);

function baseImage(root: string): Image {
  for (const name of ['etc', 'dev', 'proc']) mkdirSync(join(root, name), { recursive: true });
  for (const name of ['bin', 'sbin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, join(root, name));
  const devices = ['/dev/null', '/dev/urandom'];
  for (const file of [...devices, '/etc/hosts']) writeFileSync(join(root, file), '');
  // Nothing listens there, so a name that the hosts file lacks fails at once.
  writeFileSync(join(root, 'etc/resolv.conf'), 'nameserver 127.0.0.1\n');
  const folders = new Set(['/usr', dirname(NODE_FOLDER)]);
  return {
    root,
    baseMounts: [...folders, ...devices].map((path) => ({ source: path, target: path, isReadOnly: folders.has(path) })),
    env: { PATH: `${NODE_FOLDER}:/usr/sbin:/usr/bin` },
    workdir: '/',
    user: { uid: 0, gid: 0, groups: [] },
    // As in the real base image. It doesn't exist here, so the Dockerfile has to drop it.
    entrypoint: ['docker-entrypoint.sh'],
    cmd: ['node'],
    healthcheck: [],
  };
}

function describe(image: Image, instruction: string, rest: string): void {
  switch (instruction) {
    case 'WORKDIR':
      image.workdir = resolve(image.workdir, rest);
      return void mkdirSync(join(image.root, image.workdir), { recursive: true });
    case 'ENV':
      for (const [name = '', value = ''] of rest.split(' ').map((pair) => pair.split('=')))
        image.env[name] = value.replace(/\$(\w+)/g, (_, other) => image.env[other] ?? '');
      return;
    case 'USER': {
      exactly('USER', rest.replace(/\d+/g, 'N'), 'N:N');
      const [uid = 0, gid = 0] = rest.split(':').map(Number);
      image.user = { uid, gid, groups: [] };
      return;
    }
    case 'ENTRYPOINT':
      image.entrypoint = JSON.parse(rest);
      return;
    case 'CMD':
      image.cmd = JSON.parse(rest);
      return;
    case 'HEALTHCHECK':
      image.healthcheck = JSON.parse(rest.replace(/^(--\S+ )*CMD /, ''));
      return;
    default:
      return exactly('an instruction', instruction, 'EXPOSE');
  }
}

function copy(words: readonly string[], image: Image, stages: ReadonlyMap<string, Image>): void {
  const [flag = '', ...sources] = words.slice(0, -1);
  const target = join(image.root, resolve(image.workdir, words.at(-1) ?? ''));
  const stage = stages.get(flag);
  if (stage === undefined) {
    exactly('COPY', words, ['.', '.']);
    for (const file of buildContext()) cpSync(join(REPOSITORY, file), join(target, file));
    return;
  }
  for (const source of sources) {
    const to = words.at(-1)?.endsWith('/') ? join(target, basename(source)) : target;
    cpSync(join(stage.root, source), to, { recursive: true, verbatimSymlinks: true });
  }
}

/** The files that .dockerignore lets through. The last pattern that matches a file, or a folder above it, decides. */
export function buildContext(): string[] {
  const lines = readFileSync(join(REPOSITORY, '.dockerignore'), 'utf8').match(/^[^#\n].*/gm) ?? [];
  const rules = lines.map((line) => {
    const parts = { '.': '\\.', '**/': '(.*/)?', '*': '[^/]*' } as Record<string, string>;
    const pattern = line.replace(/^!/, '').replace(/\.|\*\*\/|\*/g, (part) => parts[part] ?? part);
    return { admits: line.startsWith('!'), pattern: new RegExp(`^${pattern}(/|$)`) };
  });
  const isAdmitted = (path: string) => rules.findLast(({ pattern }) => pattern.test(path))?.admits ?? true;
  const walk = (folder: string): string[] =>
    readdirSync(join(REPOSITORY, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name);
      if (!entry.isDirectory()) return isAdmitted(path) ? [path] : [];
      return isAdmitted(path) || lines.some((line) => line.startsWith(`!${path}/`)) ? walk(path) : [];
    });
  return walk('');
}

async function runInside(script: string, image: Image): Promise<void> {
  const variables = Object.entries(image.env).map(([name, value]) => `${name}=${value}`);
  const command = ['env', '-i', '-C', image.workdir, ...variables, 'sh', '-c', script];
  await run('unshare', ['--net', ...inRoot(image, { hostname: 'build', mounts: [], isReadOnly: false }), ...command]);
}

async function runOutside(script: string, { root, workdir }: Image): Promise<void> {
  if (/(^|[\s=])\//.test(script)) throw new Error(`RUN ${script}: an absolute path would name this machine's files`);
  const env = { ...process.env, NODE_ENV: undefined, npm_config_prefer_offline: 'true' };
  await run('sh', ['-c', script], { cwd: join(root, workdir), env });
}
