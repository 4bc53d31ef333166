/** The lines of `docs/reference/console.md` that mount the console, in the real frameworks, with the installed package and a browser. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, it } from 'vitest';
import { hasNoBrowser, openPage, press, shows } from '../support/console/browser.fixture.ts';
import { STATUSES, walk } from '../support/console/mounted.fixture.ts';
import { blocksOf } from '../support/manual/blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../support/manual/pages.fixture.ts';
import { startService } from '../support/process/service.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';

const [USE, ALL] = blocksOf('js', await readFile(join(root, 'docs/reference/console.md'), 'utf8')).map((line) =>
  line.replace(': false', ': rightOf(request)'),
);
const folder = inject('folder');
const project = join(folder, 'console-page');
const installed = createRequire(join(folder, 'package.json'));
const { connect, JobQueue } = installed('curator-ts');
const { TestingServer } = installed('curator-ts/testing');

const program = (imports: string, body: string) => `${imports}
import type { IncomingHttpHeaders } from 'node:http';
import { connect } from 'curator-ts';
import { consoleHandler } from 'curator-ts/console';

const isAdmin = ({ headers }: { headers: IncomingHttpHeaders }) => headers.cookie === 'role=admin';
const rightOf = ({ headers }: { headers: IncomingHttpHeaders }) => headers.cookie === 'role=reader' && 'read';

async function main() {
  const client = await connect(process.env.CONNECT ?? '', { namespace: 'shop' });
  ${body}
  console.log('listening', JSON.stringify(server.address()));
  process.once('SIGTERM', () => server.close(() => client.close()));
}
main();
`;

const NEST = `import { All, Controller, Module, Req, Res } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter } from '@nestjs/platform-fastify';`;

const nest = (adapter: string, { controller = '', mount = '' }) =>
  program(
    NEST,
    `${controller}
    @Module({ controllers: [${controller && 'Jobs'}] }) class AppModule {}
    const app = await NestFactory.create(AppModule, new ${adapter}(), { logger: false });
    ${mount}
    const server = await app.listen(0, '127.0.0.1');`,
  );

const controllerFor = (paths: string) => `
  const handler = consoleHandler(client, { authorize: (request) => (isAdmin(request) ? 'write' : rightOf(request)) });
  @Controller() class Jobs {
    @All(${paths}) all(@Req() request: never, @Res() response: never) { return handler(request, response); }
  }`;

const PROGRAMS = {
  express: program(
    "import { once } from 'node:events';\nimport compression from 'compression';\nimport cors from 'cors';\nimport express from 'express';\nimport helmet from 'helmet';",
    `const app = express().use(helmet(), cors({ origin: true, credentials: true }), compression(), express.json());
    ${USE}
    app.use('/typed', consoleHandler(client, { authorize: (request: express.Request) => request.ip === '' && 'read' }));
    const server = app.listen(0, '127.0.0.1');
    await once(server, 'listening');`,
  ),
  fastify: program(
    "import fastify, { type FastifyRequest } from 'fastify';",
    `const app = fastify();
    ${ALL}
    app.all('/typed*', consoleHandler(client, { authorize: (request: FastifyRequest) => request.ip === '' && 'read' }));
    await app.listen({ port: 0, host: '127.0.0.1' });
    const { server } = app;`,
  ),
  'nest-express': nest('ExpressAdapter', { mount: USE }),
  'nest-fastify': nest('FastifyAdapter', { mount: USE }),
  'nest-express-controller': nest('ExpressAdapter', { controller: controllerFor("'admin/jobs{/*rest}'") }),
  'nest-fastify-controller': nest('FastifyAdapter', { controller: controllerFor("'admin/jobs*'") }),
};

/** Far from any `node_modules`. */
const bundles = await mkdtemp(join(tmpdir(), 'curator-ts-bundles-'));
afterAll(() => rm(bundles, { recursive: true }));

beforeAll(async () => {
  const compilerOptions = { ...TUTORIAL_OPTIONS, outDir: 'dist', experimentalDecorators: true };
  await write(project, {
    'package.json': { type: 'module' },
    'tsconfig.json': { compilerOptions },
    ...Object.fromEntries(Object.entries(PROGRAMS).map(([name, code]) => [`${name}.ts`, code])),
    'required.cts': PROGRAMS.fastify,
  });
  await run(process.execPath, [join(folder, 'node_modules/typescript7/bin/tsc')], { cwd: project });
  const bundle = ['express.ts', '--bundle', '--minify', '--platform=node', `--outfile=${join(bundles, 'express.cjs')}`];
  await run(join(folder, 'node_modules/.bin/esbuild'), bundle, { cwd: project });
});

it
  .skipIf(hasNoBrowser)
  .each([
    ...Object.keys(PROGRAMS).map((name) => [name, join(project, `dist/${name}.js`)]),
    ['CommonJS', join(project, 'dist/required.cjs')],
    ['a bundle', join(bundles, 'express.cjs')],
  ])('the console in %s guards every route, acts on a job, and lets the process end', async (_, file) => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString, { namespace: 'shop' });
  await using queue = new JobQueue(client, '/mail');
  await queue.add({ to: 'ann@example.com' }, { id: 'welcome-17' });
  const service = await startService([file], { cwd: bundles, connectString: server.connectString });
  const url = `http://127.0.0.1:${/"port":(\d+)/.exec(service.stdout)?.[1]}/admin/jobs/`;
  expect(await walk(url, 'shop', {})).toEqual(STATUSES.stranger);
  expect(await walk(url, 'shop', { cookie: 'role=admin', origin: 'https://other.example' })).toEqual(STATUSES.stranger);
  expect(await walk(url, 'shop', { cookie: 'role=reader' })).toEqual(STATUSES.reader);

  const cookie = { name: 'role', value: 'admin', domain: '127.0.0.1', path: '/' };
  const storageState = {
    cookies: [{ ...cookie, expires: -1, httpOnly: true, secure: false, sameSite: 'Lax' }],
    origins: [],
  };
  const page = await openPage(`${url.slice(0, -1)}#/recipe?path=/mail&state=waiting`, { storageState });
  await shows(page.locator('main'), 'ann@example.com');
  await press(page, 'Remove');
  await press(page.getByRole('dialog'), 'Remove');
  await expect.poll(() => queue.getJob('welcome-17')).toBeUndefined();

  expect(await service.stop()).toBe(0);
  expect(service.stderr).toBe('');
  expect(server.sessions).toHaveLength(1);
});
