/**
 * Runs the commands of docs/operate/security.md, and the TLS example of docs/guides/testing.md, as they stand. Only the ports are
 * replaced by free ones.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { blocksOf } from '../support/manual/blocks.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';
import { useFreePorts } from '../support/server/set-up.fixture.ts';

const folder = inject('folder');
const page = await readFile(join(root, 'docs/operate/security.md'), 'utf8');

it('the steps keep another application out of a queue, and out of the root', async () => {
  const [program] = blocksOf('ts', page);
  const cwd = await write(join(folder, 'security-steps'), { 'billing.mjs': program });
  // If a command is missing, npx must not fetch a package of that name.
  const env = { npm_config_offline: 'true', npm_config_yes: 'false' };
  const type = (script: string) => run('bash', ['-ec', script], { cwd, env });
  const steps = await type('npx zkserver setup localhost');
  const withFreePorts = await useFreePorts(join(cwd, 'ensemble'));
  onTestFinished(async () => void (await type('npx zkserver stop ensemble/localhost/zoo.cfg')));
  await type(String(steps.match(/npx zkserver initialize.*/)));
  await type(blocksOf('sh', page).join(''));
  const server = withFreePorts('localhost:2281');
  await write(cwd, { 'ensemble/billing/connect-string': server });
  await type('node billing.mjs');

  const as = (name: string, commands: readonly string[]) =>
    type(`cd ensemble/${name}; printf '${commands.join('\\n')}\\n' |
      npx zkcli -server ${server} -client-configuration client.properties -waitforconnection || true`);
  expect(await as('application', ['create /application/own'])).toContain('Created');
  const paths = (await as('operator', ['ls -R /billing'])).match(/^\/billing.*/gm);
  expect(paths.length).toBeGreaterThan(3);
  const reads = paths.map((path) => `get ${path}`);
  expect(await as('billing', reads)).toContain('"order":17');
  const refused = [
    ...reads,
    ...['', '/zookeeper', '/zookeeper/quota', '/billing/invoices'].map((path) => `create ${path}/x`),
  ];
  const output = await as('application', refused);
  expect(output.match(/Insufficient permission/g), output).toHaveLength(refused.length);
  expect(output).toMatch(/This connection is .*x509:CN=application.*; the ACL of \/ is world:anyone:r\n/);
  expect(await type(`npx zkcli -server ${server} ls / || true`)).toContain('does this port want TLS?');
  expect(await type('grep -rlF "$(cut -d : -f 2 ensemble/localhost/backup.login)" .')).toBe(
    './ensemble/localhost/backup.login\n',
  );
});

it('the example for tests runs, also as a bundle', async () => {
  const [, section] = (await readFile(join(root, 'docs/guides/testing.md'), 'utf8')).split(/^## TLS$/m);
  const cwd = await write(join(folder, 'security-example'), { 'main.mjs': blocksOf('ts', section).join('') });
  const options = ['--bundle', '--platform=node', '--format=esm', '--outfile=out.mjs'];
  await run(join(folder, 'node_modules/.bin/esbuild'), ['main.mjs', ...options], { cwd });
  for (const file of ['main.mjs', 'out.mjs'])
    expect(await run(process.execPath, [file], { cwd })).toContain('CN=billing,O=Acme');
});

it('a program without TLS does not load the readers of key stores', async () => {
  const code = `require('curator-ts');
    const isReader = (file) => require('node:fs').readFileSync(file, 'utf8').includes('Mighty Aphrodite');
    require('curator-ts/testing').TestingServer.start().then((server) => server.close())
      .then(() => console.log(Object.keys(require.cache).filter(isReader)));`;
  expect(await run(process.execPath, ['-e', code], { cwd: folder })).toBe('[]\n');
});
