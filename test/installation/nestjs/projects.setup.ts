/** A copy of `examples/nestjs` for each major version of Nest, outside the checkout. It comes from the tarball, and is compiled. */
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { root, run, write } from '../../support/process/user.fixture.ts';

declare module 'vitest' {
  interface ProvidedContext {
    nestProjects: readonly { readonly major: number; readonly cwd: string }[];
  }
}

/** The two newest, each with what its `nest new` installs. */
const MAJORS = [
  { major: 11, schedule: '6', typescript: '5' },
  { major: 12, schedule: '12', typescript: '6' },
];

export default async function install(project: TestProject): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'curator-ts-nestjs-'));
  const remove = () => rm(folder, { recursive: true, force: true });
  try {
    const output = await run('npm', ['pack', '--silent', '--pack-destination', folder], { cwd: root });
    const tarball = join(folder, /^\S+\.tgz$/m.exec(output)?.[0] ?? output);
    await run('tar', ['-xzf', tarball, 'package/examples/nestjs'], { cwd: folder });
    const example = join(folder, 'package/examples/nestjs');
    const manifest = await readFile(join(example, 'package.json'), 'utf8');
    const installs = MAJORS.map(async ({ major, schedule, typescript }) => {
      const cwd = join(folder, `nest${major}`);
      await cp(example, cwd, { recursive: true });
      await write(cwd, { 'package.json': manifest.replaceAll(/("@nestjs\/.*": )"[^"]+"/g, `$1"${major}"`) });
      const more = [`@nestjs/schedule@${schedule}`, `@nestjs/platform-fastify@${major}`, `typescript@${typescript}`];
      await run('npm', ['install', '--no-audit', '--no-fund', tarball, ...more], { cwd });
      await run('npx', ['tsc'], { cwd });
      return { major, cwd };
    });
    // The folder is removed only when no npm writes to it.
    await Promise.allSettled(installs);
    project.provide('nestProjects', await Promise.all(installs));
    return remove;
  } catch (error) {
    await remove();
    throw error;
  }
}
