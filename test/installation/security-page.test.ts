/**
 * Runs the commands of docs/operate/security.md, and the TLS example of docs/guides/testing.md, as they stand. Only the ports are
 * replaced by free ones.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { blocksOf } from '../support/manual/blocks.fixture.ts';
import { freePorts } from '../support/process/free-ports.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const page = await readFile(join(root, 'docs/operate/security.md'), 'utf8');

it('the steps lead to a secured ensemble', async () => {
  const steps = blocksOf('sh', page);
  const stop = steps.pop();
  const checks = `
    sed s/admin.pem/app.pem/ admin.properties > app.properties
    npx zkcli -server $SERVERS -client-configuration app.properties -waitforconnection set /billing x || true
    npx zkcli -server $SERVERS ls / || true
    grep -rlF "$BILLING_PASSWORD" . | sed 's/^/password in /'`;
  const script = `stop() {\n${stop}}\ntrap 'set +e; stop' EXIT\n${steps.join('')}${checks}`;
  const port = /\b(22|28|38)8[123]\b/g;
  const written = [...new Set(script.match(port))];
  const free = await freePorts(written.length);
  const cwd = await write(join(folder, 'security-steps'), {
    'steps.sh': script.replace(port, (each) => String(free[written.indexOf(each)])),
  });
  // If a command is missing, npx must not fetch a package of that name.
  const output = await run('bash', ['-e', 'steps.sh'], {
    cwd,
    env: { npm_config_offline: 'true', npm_config_yes: 'false' },
  });
  expect(output).toContain('x509: CN=admin,O=Acme');
  expect(output).toContain('NO_AUTH\n');
  expect(output).toMatch(
    /This connection is .*x509:CN=app,O=Acme.*; the ACL of \/billing is sasl:billing:cdrwa and x509:CN=app,O=Acme:r\n/,
  );
  expect(output).toContain('does this port want TLS?');
  expect(output.match(/^password in .*/gm)).toEqual(['password in ./jaas.conf']);
  expect(output.match(/STOPPED/g)).toHaveLength(3);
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
