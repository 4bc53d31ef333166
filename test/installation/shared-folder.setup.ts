/**
 * A folder outside the checkout with the package, as `npm pack` makes it, and every tool that the tests use, installed once. Each test
 * has a project of its own in it.
 */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { root, run, write } from '../support/process/user.fixture.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /** Where the tools are. */
    folder: string;
    tarball: string;
  }
}

/** Tools of which there are several versions have a folder each: tests import them by their own names. */
const WORKSPACES = { vitest3: { vitest: '3' }, vitest4: { vitest: '4' }, vitest5: { vitest: '5' } };
const TOOLS = {
  '@nestjs/common': '11',
  '@nestjs/core': '11',
  '@nestjs/platform-express': '11',
  '@nestjs/platform-fastify': '11',
  '@opentelemetry/api': '1',
  '@opentelemetry/context-async-hooks': '3',
  '@opentelemetry/core': '3',
  '@opentelemetry/sdk-trace': '3',
  '@types/compression': '1',
  '@types/cors': '2',
  '@types/express': '5',
  arktype: '3',
  bun: '1',
  compression: '1',
  cors: '2',
  // Otherwise npm puts the old one of `compression` at the top, and ours inside our package.
  debug: '4.4',
  deno: '2',
  esbuild: '0',
  express: '5',
  fastify: '5',
  helmet: '8',
  jest: '30',
  mocha: '11',
  nanoid: '3',
  nodemon: '3',
  pino: '10',
  piscina: '5',
  pm2: '7',
  tsx: '4',
  valibot: '1',
  vite: '8',
  typescript4: 'npm:typescript@4.9',
  typescript5: 'npm:typescript@5.9',
  typescript50: 'npm:typescript@5.0',
  typescript7: 'npm:typescript@7',
  yup: '1',
  zod: '4',
  zod3: 'npm:zod@3',
};

export default async function install(project: TestProject): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'curator-ts-installation-'));
  const remove = () => rm(folder, { recursive: true, force: true });
  try {
    // Some tests run as another user.
    await chmod(folder, 0o755);
    const output = await run('npm', ['pack', '--silent', '--pack-destination', folder], { cwd: root });
    const tarball = join(folder, /^\S+\.tgz$/m.exec(output)?.[0] ?? output);
    const workspaces = Object.keys(WORKSPACES);
    const manifests = Object.entries(WORKSPACES).map(([name, devDependencies]) => [
      `${name}/package.json`,
      { name, devDependencies },
    ]);
    await write(folder, {
      'package.json': { workspaces, dependencies: { 'curator-ts': `file:${tarball}` }, devDependencies: TOOLS },
      ...Object.fromEntries(manifests),
    });
    await run('npm', ['install', '--no-audit', '--no-fund'], { cwd: folder }).catch((cause: unknown) => {
      throw new Error('the tools could not be installed: these tests need the npm registry', { cause });
    });
    project.provide('folder', folder);
    project.provide('tarball', tarball);
    return remove;
  } catch (error) {
    await remove();
    throw error;
  }
}
