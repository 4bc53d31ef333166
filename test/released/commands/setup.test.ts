/**
 * The folders of `zkserver setup` are stored data: either version renews them, and runs a server in them. The release writes
 * them anew for each test, because kept certificates would expire.
 */
import { X509Certificate } from 'node:crypto';
import { appendFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { eventually, startProgram } from '../../support/process/program.fixture.ts';
import { useFreePorts } from '../../support/server/set-up.fixture.ts';
import { current, programOf, released } from '../installed.ts';
import { run } from './run-command.ts';

const HOSTS = ['zk1.example', '192.0.2.2', '2001:db8::3'];
const MEMBERS = ['zk1.example', '192.0.2.2', '2001_db8__3'];

/** The folders lie in the project, so that an application finds the packages of today. */
async function setUp(version, ...words) {
  const out = mkdtempSync(join(current, 'setup-'));
  expect(await run(version, 'zkserver', ['setup', '--out', out, ...words])).toMatchObject({ exitCode: 0 });
  return { out, read: (path) => readFileSync(join(out, path), 'utf8') };
}

describe('the folders of zkserver setup', () => {
  it.each([
    ['current', released, current],
    ['released', current, released],
  ])('are renewed by the %s version, which keeps what machines rely on', async (_, one, other) => {
    const { out, read } = await setUp(one, ...HOSTS, '--client', 'billing');
    appendFileSync(join(out, 'zk1.example/zoo.cfg'), '# edited\n');
    const lasting = () => [
      ...['zk1.example/zoo.cfg', 'billing/connect-string', 'billing/ca.pem'].map(read),
      ...['members', 'clients'].map((of) => read(`operator/${of}-authority.pem`)),
      ...MEMBERS.flatMap((member) => [
        ...['data/myid', 'backup.login', 'trusted-members.pem', 'trusted-clients.pem'].map((file) =>
          read(`${member}/${file}`),
        ),
        // An installed machine refuses a folder with another line.
        /^member=.*/m.exec(read(`${member}/install.sh`))[0],
      ]),
    ];
    const issued = [['billing/client.pem', 'clients'], ...MEMBERS.map((member) => [`${member}/server.pem`, 'members'])];
    const [before, earlier] = [lasting(), issued.map(([file]) => read(file))];

    const { exitCode, errors } = await run(other, 'zkserver', ['setup', '--out', out]);
    expect([exitCode, errors.match(/\S+(?= was edited)/g)]).toEqual([0, [join(out, 'zk1.example/zoo.cfg')]]);
    expect(lasting()).toEqual(before);
    for (const [at, [file, of]] of issued.entries()) {
      const [was, is] = [earlier[at], read(file)].map((text) => new X509Certificate(text));
      const authority = new X509Certificate(read(`zk1.example/trusted-${of}.pem`));
      expect(is.fingerprint).not.toBe(was.fingerprint);
      expect([is.subject, is.subjectAltName, is.verify(authority.publicKey)]).toEqual([
        was.subject,
        was.subjectAltName,
        true,
      ]);
    }
  });

  it("serve with today's packages: the units' commands, the data, the application and the operator", async () => {
    const { out, read } = await setUp(released, '127.0.0.1');
    await useFreePorts(out);
    const cwd = join(out, '127.0.0.1');
    const startUnit = (version, unit) => {
      const words = /^ExecStart=\S+ zkserver (.*)/m.exec(read(`127.0.0.1/${unit}.service`))[1].split(' ');
      const env = { ZKCONSOLE_ENABLED: 'false' };
      return startProgram(process.execPath, [programOf(version, 'zkserver'), ...words], { cwd, env });
    };
    async function serve(version) {
      const server = startUnit(version, 'zkserver');
      const status = () => run(version, 'zkserver', ['status', join(cwd, 'zoo.cfg')]);
      await eventually(async () => expect((await status()).lines).toContain('Mode: leader'));
      return server;
    }
    const zkcli = (...words) =>
      run(current, 'zkcli', [
        ...['-server', read('operator/connect-string').trim(), '-waitforconnection'],
        ...['-client-configuration', join(out, 'operator/client.properties'), ...words],
      ]);

    writeFileSync(join(cwd, 'data/initialize'), '');
    const first = await serve(released);
    expect(await zkcli('create', '/kept', 'before the upgrade')).toMatchObject({ exitCode: 0 });
    expect(await first.stop()).toBe(0);

    const second = await serve(current);
    expect((await zkcli('get', '/kept')).lines).toContain('before the upgrade');
    const application = startProgram(process.execPath, ['application/main.mjs'], { cwd: out });
    await application.prints('leading, with fencing token');
    const backup = startUnit(current, 'zkserver-backup');
    expect(await backup.exited, backup.stderr).toBe(0);
    expect([await application.stop(), await second.stop()]).toEqual(['SIGTERM', 0]);
  });
});
