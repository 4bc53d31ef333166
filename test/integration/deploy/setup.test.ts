/** Follows the steps that `zkserver setup` prints, and those of docs/operate/production.md, as they stand. */
// @module-tag long
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/manual/blocks.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { whyNoNamespaces } from '../ensemble/network-namespaces.fixture.ts';
import { installPackage, Machines } from './machines.fixture.ts';
import { REPOSITORY } from './rendering.fixture.ts';

const HOSTS = ['zk1.example', 'zk2.example', 'zk3.example'];
const HOME = '/var/lib/zkserver';
/** For what must not happen. An election takes a fraction of this time. */
const OBSERVATION_MS = 4000;
const timeout = 400_000;

const sections = readFileSync(join(REPOSITORY, 'docs/operate/production.md'), 'utf8').split(/^#+ /m);
const section = (title) => sections.find((each) => each.startsWith(`${title}\n`));
const ofManual = (title) => blocksOf('sh', section(title))[0].trim();
const commandsIn = (output, pattern) => output.match(/(?<=^ {5}).*/gm).filter((line) => pattern.test(line));

/** The lines of the written program that connect, and then others. */
const program = (name, code) => `
sed '/^lead(/d' ensemble/application/main.mjs > ensemble/application/${name}.mjs
cat >> ensemble/application/${name}.mjs <<'END'
${code}
END
`;
const call = (code) =>
  machines.type(`${program('call', `${code}; await client.close();`)} node ensemble/application/call.mjs`);

/** The queue would make its producers' folder as a container, which the servers may remove between two dumps. */
const FILL = `const { CREATOR_ALL_ACL, JobQueue } = await import('curator-ts');
  await client.create('/shop/jobs-producers', { parents: true });
  for (let n = 0; n < 50; n++) await new JobQueue(client, '/shop/jobs').add({ n });
  await client.create('/shop/large', { data: 'ü'.repeat(400_000), acl: CREATOR_ALL_ACL })`;
const DUMP = `const dump = async (path) => {
    const shown = JSON.stringify([await client.getData(path), await client.getACL().forPath(path)], (_, v) => typeof v === 'bigint' ? String(v) : v);
    console.log(path, (await import('node:crypto')).createHash('sha1').update(shown).digest('hex'));
    for (const name of [...(await client.getChildren(path))].sort()) await dump(path + '/' + name);
  };
  await client.sync('/'); await dump('/shop')`;
const HOLD = `const held = await new (await import('curator-ts')).InterProcessMutex(client, '/lock').acquire();
  held.signal.addEventListener('abort', () => console.log('lost'));
  console.log('holds');`;

let installation: string;
let machines: Machines;

const on = (host, command) => machines.type(`ssh ${host} '${command}'`);
const status = (host) => on(host, `sudo zkserver status ${HOME}/zoo.cfg`).catch(String);
const untilServing = (hosts) => Promise.all(hosts.map((host) => expect.poll(() => status(host)).toContain('Mode: ')));
const bootAll = (hosts) => Promise.all(hosts.map((host) => machines.boot(host)));

async function typeAll(commands) {
  expect(commands).not.toEqual([]);
  let output = '';
  for (const command of commands) output += await machines.type(command);
  return output;
}

async function startMachines(hosts) {
  machines = await Machines.start(installation);
  onTestFinished(() => machines[Symbol.asyncDispose]());
  onTestFailed(() => console.log(hosts.map((host) => machines.journal(host)).join('\n')));
  return bootAll(hosts);
}

/** @returns what the command has printed */
async function setUp(hosts, command = `npx zkserver setup ${hosts.join(' ')}`) {
  const steps = await machines.type(command);
  await typeAll(commandsIn(steps, /^scp/));
  await untilServing(hosts);
  return steps;
}

async function expectToLead(steps) {
  const application = await machines.launch(commandsIn(steps, /^node/)[0]);
  await expect.poll(application.output).toMatch(/^leading, with fencing token \d+\n$/);
  return application;
}

/** Starts the console as printed, and makes the calls of its page. @returns the text of a znode */
async function consoleShows(steps, path) {
  const running = await machines.launch(`node_modules/.bin/${commandsIn(steps, /zkconsole/)[0].replace('npx ', '')}`);
  await expect.poll(running.output).toContain('?token=');
  const [, url, token] = /(http\S+)\?token=(\w+)/.exec(running.output());
  const post = async (name, body) => {
    const json = JSON.stringify({ page: 'page', ensemble: 0, ...body });
    return JSON.parse(
      await machines.type(`curl -s -H 'authorization: token ${token}' --json '${json}' ${url}api/${name}`),
    );
  };
  const { user, ensembles } = await post('hello', {});
  const read = async () =>
    (await post('poll', { user, ensembles, queries: [{ open: [], selected: path }] }))[0]?.selected?.value;
  await expect.poll(read).toBeDefined();
  const { base64 } = await read();
  await running.end();
  return atob(base64);
}

describe.skipIf(isSkipped('setup', ['sudo', 'systemd-analyze', 'curl', 'pgrep'], whyNoNamespaces()))(
  'zkserver setup',
  { timeout },
  () => {
    beforeAll(async () => {
      installation = mkdtempSync(join(tmpdir(), 'setup-'));
      await installPackage(installation);
    });
    afterAll(() => rmSync(installation, { recursive: true, force: true }));

    it('leads to an ensemble that refuses strangers, and whose renewal costs no lock', async () => {
      await startMachines(HOSTS);
      expect(await machines.type('id -u')).not.toBe('0\n');
      const steps = await setUp(HOSTS, ofManual('Go to production'));
      expect(steps).toContain(ofManual('Start the members'));
      expect((await typeAll(commandsIn(steps, /^ssh/))).match(/^(Mode|saved)/gm)).toHaveLength(6);
      const application = await expectToLead(steps);
      expect(await typeAll(commandsIn(steps, /^npx zkcli/))).toContain('[application, zookeeper]');
      expect(await consoleShows(steps, '/zookeeper/config')).toContain('server.3=zk3.example');
      const [first] = HOSTS;
      expect(await on(first, 'sudo systemd-analyze verify /etc/systemd/system/zkserver*')).toBe('');
      expect(await on(first, 'cd /etc/systemd/system; ls -d *.wants/zk*')).toBe(
        'multi-user.target.wants/zkserver.service\ntimers.target.wants/zkserver-backup.timer\n',
      );
      expect(await on(first, 'ps -o user= -p $(cat /run/zkserver.service.pid)')).toBe('zkserver\n');
      expect(await on(first, `grep -rlsE "PRIVATE KEY|^backup:|application/example" ${HOME} || true`)).toBe('');
      const open = (await on(first, 'ss -Hltn')).match(/\S+:\d+/g).filter((each) => !/:[23]888$/.test(each));
      expect(open.sort()).toEqual(['*:2281', '127.0.0.1:7000', '127.0.0.1:8080']);
      expect(await on(first, 'curl -s 127.0.0.1:8080/ready')).toMatch(/^ready/);
      expect(await on(first, 'curl -s 127.0.0.1:8080/commands/snapshot')).toContain('Auth info is missing');

      await machines.type(`npx zkserver setup --out foreign ${HOSTS.join(' ')}`);
      const ask = (port, flags) =>
        machines.type(`echo srvr | openssl s_client -quiet -connect ${first}:${port} ${flags} || true`);
      expect(await ask(2281, '-cert ensemble/application/client.pem')).toContain('Mode: ');
      for (const flags of ['', '-cert foreign/application/client.pem'])
        expect(await ask(2281, flags)).not.toContain('Mode: ');
      await ask(3888, '-cert ensemble/operator/client.pem');
      await expect
        .poll(() => machines.journal(first))
        .toMatch(/server connection refused: certificate "CN=operator" .* not trusted/);

      await machines.type(program('hold', HOLD));
      const holder = await machines.launch('node ensemble/application/hold.mjs');
      await expect.poll(holder.output).toBe('holds\n');
      const [before, led] = [HOSTS.map((host) => machines.journal(host).length), application.output()];
      await on(first, `echo maxClientCnxns=99 | sudo tee -a ${HOME}/zoo.cfg`);
      const installed = await typeAll(commandsIn(await machines.type(ofManual('Renew the certificates')), /^scp/));
      expect(installed.match(/\S+ (was edited|has changed)/g)).toEqual([`${HOME}/zoo.cfg was edited`]);
      expect(await on(first, `tail -n 1 ${HOME}/zoo.cfg`)).toBe('maxClientCnxns=99\n');
      for (const [at, host] of HOSTS.entries()) {
        const serial = await machines.type(`openssl x509 -noout -serial -in ensemble/${host}/server.pem`);
        for (const port of [2281, 3888]) {
          const shown = `openssl s_client -connect ${host}:${port} < /dev/null 2> /dev/null | openssl x509 -noout -serial`;
          await expect.poll(() => machines.type(shown)).toBe(serial);
        }
        expect(machines.journal(host).slice(before[at])).not.toMatch(/no leader|stopped/);
      }
      await typeAll(commandsIn(steps, /^ssh/));
      const rival =
        "console.log(await new (await import('curator-ts')).InterProcessMutex(client, '/lock').tryAcquire())";
      expect([await call(rival), holder.output(), application.output()]).toEqual(['undefined\n', 'holds\n', led]);
      expect([await application.end(), application.output()]).toEqual([143, led]);
    });

    it('gets a member with a wiped disk back, and restores a backup into a new ensemble', async () => {
      await startMachines(HOSTS);
      await setUp(HOSTS);
      await call(FILL);
      const data = await call(DUMP);
      expect(data.split('\n').length).toBeGreaterThan(50);

      await on('zk2.example', `sudo rm -r ${HOME}`);
      await machines.type(ofManual('Replace a lost disk'));
      await untilServing(HOSTS);
      expect(await on('zk2.example', `sudo ls ${HOME}/data/version-2`)).toContain('currentEpoch');
      await machines.boot('zk2.example');
      await machines.type(ofManual('Replace a lost disk'));
      await untilServing(HOSTS);
      await machines.type('echo zk2.example:2281 > ensemble/application/connect-string');
      expect(await call(DUMP)).toBe(data);

      await expect(machines.type(`echo earlier > backup; ${ofManual('Backups')}`)).rejects.toThrow(
        'file: there is no backup',
      );
      expect(await machines.type('cat backup')).toBe('earlier\n');
      await on('zk1.example', 'sudo systemctl start zkserver-backup');
      await machines.type(ofManual('Backups'));
      await bootAll(HOSTS);
      await typeAll(commandsIn(await machines.type(ofManual('Renew the certificates')), /^scp/));
      for (const host of HOSTS) await expect.poll(() => status(host)).toContain('no quorum');
      await sleep(OBSERVATION_MS);
      for (const host of HOSTS) expect(await status(host)).toContain('no quorum');

      await bootAll(HOSTS);
      await machines.type(`rm -r ensemble; ${ofManual('Go to production')}\n${ofManual('Restore a backup')}`);
      await untilServing(HOSTS);
      expect(await call(DUMP)).toBe(data);
    });

    it('keeps wrong folders out, and keeps the data under new authorities and addresses', async () => {
      const addresses = await startMachines(HOSTS);
      const steps = await setUp(HOSTS);
      await call(FILL);
      const data = await call(DUMP);
      expect(await typeAll(commandsIn(steps, /^scp/))).toContain('--new has no effect');
      expect(await on('zk1.example', `sudo ls ${HOME}/data`)).not.toContain('initialize');
      await machines.type('scp -r ensemble/zk2.example zk1.example:');
      const installWrong = () => on('zk1.example', 'sudo sh zk2.example/install.sh');
      await expect(installWrong()).rejects.toThrow('This folder is for server 2');

      const next = await machines.type(`mv ensemble former; npx zkserver setup ${addresses.join(' ')}`);
      const installing = commandsIn(next, /^scp/).map((line) => line.replace(' --new', ''));
      await expect(typeAll(installing)).rejects.toThrow(`${HOME}/member says server 1 of ensemble`);
      for (const host of HOSTS) await on(host, /`(sudo .*?)`/.exec(section('Replace the authorities, or a host'))[1]);
      await expect(installWrong()).rejects.toThrow('myid has another number');
      await typeAll(installing);
      await untilServing(HOSTS);
      expect(await call(DUMP)).toBe(data);
      await typeAll(commandsIn(next, /^ssh/));
    });

    it('serves from one machine, which starts empty only with --new', async () => {
      const [host] = HOSTS;
      await startMachines([host]);
      const steps = await machines.type(`npx zkserver setup --out "it's here" ${host}`);
      await machines.type(commandsIn(steps, /^scp/)[0].replace(' --new', ''));
      await expect.poll(() => status(host)).toContain('no quorum');
      await sleep(OBSERVATION_MS);
      expect(await status(host)).toContain('no quorum');
      await typeAll(commandsIn(steps, /^scp/));
      await untilServing([host]);
      await typeAll(commandsIn(steps, /^(ssh|npx zkcli)/));
      await expectToLead(steps);
    });

    it('reports a server that fails, and starts one after root has written its files', async () => {
      const [host] = HOSTS;
      await startMachines([host]);
      const installing = commandsIn(await machines.type(`npx zkserver setup ${host}`), /^scp/);
      await machines.type(`sed -i s/httpPort=7000/httpPort=2281/ ensemble/${host}/zoo.cfg`);
      await expect(typeAll(installing)).rejects.toThrow('The server has failed');
      await machines.type(
        `cd ensemble/${host}; sed -i s/httpPort=2281/httpPort=7001/ zoo.cfg; echo ZK_SERVER_HEAP=512 > java.env`,
      );
      expect(await typeAll(installing)).toContain('zoo.cfg has changed');
      await call("await client.create('/kept')");
      expect(await on(host, 'curl -s 127.0.0.1:7001/metrics')).toContain(`memory_limit_bytes ${512 * 2 ** 20}`);
      await on(
        host,
        `sudo systemctl stop zkserver && sudo zkserver recover ${HOME}/zoo.cfg && sudo systemctl start zkserver`,
      );
      await untilServing([host]);
      await call("await client.getData('/kept')");
    });

    it('runs a trial of five members without root', async () => {
      await startMachines(['laptop']);
      const steps = await on('laptop', 'npx zkserver setup localhost 127.0.0.2 127.0.0.3 127.0.0.4 ::1');
      expect(steps).not.toContain('sudo');
      const type = (command) => machines.type(`ssh laptop "${command}"`);
      for (const command of commandsIn(steps, /zkserver start/)) await type(command);
      for (const command of commandsIn(steps, /zkserver status/))
        await expect.poll(() => type(command)).toContain('Mode: ');
      expect(await type(commandsIn(steps, /zkcli/)[0])).toContain('[zookeeper]');
    });
  },
);
