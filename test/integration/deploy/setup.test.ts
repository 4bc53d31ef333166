/** Follows the steps that `zkserver setup` prints, and those of production.md and machines.md in the manual, as they stand. */
// @module-tag long
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/manual/blocks.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { whyNoNamespaces } from '../ensemble/network-namespaces.fixture.ts';
import { installPackage, Machines, whyNoSystemd } from './machines.fixture.ts';
import { REPOSITORY } from './rendering.fixture.ts';

const HOSTS = ['zk1.example', 'zk2.example', 'zk3.example'];
const HOME = '/var/lib/zkserver';
const ZKSERVER = 'env PATH=/usr/local/bin zkserver';
/** For what must not happen. An election takes a fraction of this time. */
const OBSERVATION_MS = 4000;
const timeout = 400_000;

const sections = ['production', 'machines'].flatMap((page) =>
  readFileSync(join(REPOSITORY, `docs/operate/${page}.md`), 'utf8').split(/^#+ /m),
);
const section = (title) => sections.find((each) => each.startsWith(`${title}\n`));
const ofManual = (title, at = 0) => blocksOf('sh', section(title))[at].trim().replace('git+CLONE_URL', tarball);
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
let tarball: string;
let machines: Machines;

const on = (host, command) => machines.type(`ssh ${host} '${command}'`);
const status = (host) => on(host, `sudo ${ZKSERVER} status ${HOME}/zoo.cfg`).catch(String);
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

/** Its `write` adds a znode, and `expectAll` finds all that were confirmed, on each of these members. */
function ledger() {
  const confirmed: string[] = [];
  return {
    async write(name) {
      await call(`await client.create('/ledger/${name}', { parents: true })`);
      confirmed.push(name);
    },
    async expectAll(hosts) {
      await untilServing(hosts);
      for (const host of hosts) {
        const zkcli = `npx zkcli -server ${host}:2281 -client-configuration ensemble/operator/client.properties`;
        expect(await machines.type(`${zkcli} -waitforconnection ls /ledger`)).toContain(
          `[${confirmed.toSorted().join(', ')}]`,
        );
      }
    },
  };
}

const backUp = (host) => on(host, 'sudo systemctl start zkserver-backup');
const install = (host) => machines.type(`scp -r ensemble/${host} ${host}: && ssh ${host} sudo sh ${host}/install.sh`);
const reboot = (hosts) => Promise.all(hosts.map((host) => machines.boot(host, { keepsDisk: true })));
const unitState = (host) => on(host, 'sudo systemctl show --value -p ActiveState -p UnitFileState zkserver');

/** A folder stands in for the disk. */
const attachDisk = (host, name) =>
  on(
    host,
    `sudo mkdir /var/lib/${name} /mnt/${name} && echo /var/lib/${name} /mnt/${name} none bind,nofail | sudo tee -a /etc/fstab &&
    sudo mount /mnt/${name}`,
  );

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

describe.skipIf(isSkipped('setup', ['sudo', 'systemd-analyze', 'curl', 'pgrep'], whyNoNamespaces() ?? whyNoSystemd()))(
  'zkserver setup',
  { timeout },
  () => {
    beforeAll(async () => {
      installation = mkdtempSync(join(tmpdir(), 'setup-'));
      tarball = await installPackage(installation);
    });
    afterAll(() => rmSync(installation, { recursive: true, force: true }));

    it('leads to an ensemble that refuses strangers, and whose renewal costs no lock', async () => {
      await startMachines(HOSTS);
      expect(await machines.type('id -u')).not.toBe('0\n');
      for (const host of HOSTS) await on(host, 'sudo rm -r /usr/local/bin/zk* /usr/local/lib/node_modules/curator-ts');
      const writing = `rm -r node_modules package*.json\n${ofManual('Write the folders')}`;
      const steps = await setUp(HOSTS, `${writing}\n${ofManual('Start the members')}`);
      expect(steps).toContain(ofManual('Start the members', 1));
      for (const command of ['zkserver version', 'npm --version', '/usr/local/bin/zkserver version'])
        await expect(on(HOSTS[0], `sudo ${command}`)).rejects.toThrow(/: (1|126|127)\n/);
      expect((await typeAll(commandsIn(steps, /^ssh/))).match(/^Mode/gm)).toHaveLength(3);
      for (const host of HOSTS) await expect.poll(() => machines.journal(host)).toMatch(/^saved/m);
      const application = await expectToLead(steps);
      expect(await typeAll(commandsIn(steps, /^npx zkcli/))).toContain('[application, zookeeper]');
      expect(await consoleShows(steps, '/zookeeper/config')).toContain('server.3=zk3.example');
      const [first] = HOSTS;
      expect(await on(first, 'sudo systemd-analyze verify /etc/systemd/system/zkserver*')).toBe('');
      expect(await on(first, 'cd /etc/systemd/system; ls -d *.wants/zk*')).toBe(
        'multi-user.target.wants/zkserver.service\ntimers.target.wants/zkserver-backup.timer\n',
      );
      expect(await on(first, 'ps -o user= -p $(sudo systemctl show --value -p MainPID zkserver)')).toBe('zkserver\n');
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
        /file: there is no backup.*no member gave a backup/s,
      );
      expect(await machines.type('cat backup')).toBe('earlier\n');
      await backUp('zk3.example');
      await call("await client.create('/shop/later')");
      const later = await call(DUMP);
      await backUp('zk2.example');
      await machines.powerOff('zk1.example');
      expect(await machines.type(ofManual('Backups'))).toContain('zk1.example gave no backup');
      await bootAll(HOSTS);
      await typeAll(commandsIn(await machines.type(ofManual('Renew the certificates')), /^scp/));
      for (const host of HOSTS) await expect.poll(() => status(host)).toContain('no quorum');
      await sleep(OBSERVATION_MS);
      for (const host of HOSTS) expect(await status(host)).toContain('no quorum');

      await bootAll(HOSTS);
      await machines.type(`rm -r ensemble; ${ofManual('Write the folders')}\n${ofManual('On new machines')}`);
      await untilServing(HOSTS);
      expect(await call(DUMP)).toBe(later);
    });

    it('restores on the same machines, and reports a member that stays out until it has rejoined', async () => {
      await startMachines(HOSTS);
      await setUp(HOSTS);
      const writes = ledger();
      await writes.write('saved');
      await backUp('zk3.example');
      await machines.type(ofManual('Backups'));
      await call("await client.create('/ledger/mistake')");
      await machines.type(ofManual('On the same machines'));
      await writes.expectAll(HOSTS);
      expect(await on('zk1.example', `sudo grep -rl mistake ${HOME}/data`)).toContain('/aside-');
      expect(await install('zk2.example')).toMatch(/^Installed server 2 .* It serves as (leader|follower)\.$/m);

      await writes.write('restored');
      await on('zk2.example', `cd ${HOME} && sudo systemctl stop zkserver && sudo mv data new && sudo mv data-* data`);
      const refusal = await install('zk2.example').then(() => 'exit 0', String);
      expect(refusal).toContain('does not serve: this server stays out: another ensemble runs at');
      expect(refusal).not.toContain('Installed');
      await machines.type(ofManual('Let a member rejoin'));
      await writes.expectAll(HOSTS);
    });

    it('confirms no write after a mount has hidden its folder, and loses none that it had confirmed', async () => {
      const [host] = HOSTS;
      const alone = (title) => ofManual(title).replace(/ ?zk[23]\.example/g, '');
      await startMachines([host]);
      await setUp([host]);
      const writes = ledger();
      await writes.write('saved');
      await backUp(host);
      await writes.write('only-in-memory');
      await on(host, `sudo mount -t tmpfs none ${HOME}/data`);
      const zkcli = `npx zkcli -server ${host}:2281 -client-configuration ensemble/operator/client.properties`;
      await expect(machines.type(`${zkcli} -timeout 4000 create /ledger/refused`)).rejects.toThrow();
      expect(await on(host, 'curl -s 127.0.0.1:8080/ready')).toContain('hidden by a mount');

      await on(host, `sudo mount -t tmpfs -o nr_inodes=1 none ${HOME}/backups`);
      await expect(install(host)).rejects.toThrow("its memory can't be saved, so nothing is changed");
      await on(host, `sudo umount ${HOME}/backups`);

      expect(await machines.type(alone('A folder is gone under a running server'))).toMatch(
        /From its memory: saved .* zxid 0x.*waits for a quorum/s,
      );
      await machines.type(`${alone('Backups')}\n${alone('On the same machines')}`);
      await writes.expectAll([host]);
    });

    it('is restored from memory after the files of all members were deleted', async () => {
      await startMachines(HOSTS);
      await setUp(HOSTS);
      const writes = ledger();
      await writes.write('only-in-memory');
      const paths = [HOME, `${HOME}/data`, `${HOME}/data/version-2/*`];
      await Promise.all(HOSTS.map((host, at) => on(host, `sudo sh -c "rm -r ${paths[at]}"`)));
      // The last one still has its myid, so its script leaves it running, and fails.
      const said = await machines.type(`set +e; ${ofManual('A folder is gone under a running server')} 2>&1; true`);
      const zxids = said.match(/(?<=From its memory: .* zxid )0x\w+/g).map(Number);
      expect(zxids).toHaveLength(3);
      const newest = HOSTS[zxids.indexOf(Math.max(...zxids))];
      await machines.type(ofManual('Backups').replace(HOSTS.join(' '), newest));
      await machines.type(ofManual('On the same machines'));
      await writes.expectAll(HOSTS);
    });

    it('upgrades the package, one member at a time', async () => {
      await startMachines(HOSTS);
      await setUp(HOSTS);
      const writes = ledger();
      await writes.write('before');
      await machines.type(program('hold', HOLD));
      const holder = await machines.launch('node ensemble/application/hold.mjs');
      await expect.poll(holder.output).toBe('holds\n');
      const former = '/usr/local/lib/node_modules/curator-ts/former';
      for (const host of HOSTS) await on(host, `sudo touch ${former}`);
      await machines.type('touch curator-ts-0.3.0.tgz');
      expect(await machines.type(ofManual('Upgrade the package'))).not.toContain('edited');
      for (const host of HOSTS) {
        await on(host, `test ! -e ${former}`);
        expect(machines.journal(host).match(/^Started zkserver.service/gm)).toHaveLength(2);
      }
      await writes.expectAll(HOSTS);
      expect(holder.output()).toBe('holds\n');
    });

    it('grows from one machine to three and shrinks again, with the writes since the last backup', async () => {
      const [first, second, third] = HOSTS;
      const step = (at) => ofManual('Change the number of machines', at);
      await startMachines(HOSTS);
      await setUp([first]);
      const writes = ledger();
      await writes.write('saved');
      await backUp(first);
      await writes.write('alone');
      await on(first, `echo maxClientCnxns=99 | sudo tee -a ${HOME}/zoo.cfg`);
      await machines.type([1, 3, 4, 5, 5].map(step).join('\n'));
      await writes.expectAll(HOSTS);

      await backUp(third);
      await writes.write('together');
      const zxids = async () => (await machines.type(step(0))).match(/(?<=zxid" ?: ?)\d+/g);
      await expect.poll(async () => new Set(await zxids()).size).toBe(1);
      expect(
        (await machines.type(step(0)))
          .match(/leader|follower/g)
          .sort()
          .join(),
      ).toBe('follower,follower,leader');
      await machines.type([2, 3, 4, 5].map(step).join('\n'));
      await writes.expectAll([third]);
      await writes.write('shrunk');
      await machines.type(ofManual('Retire a host'));
      await reboot(HOSTS);
      await writes.expectAll([third]);
      for (const host of [first, second]) expect(await unitState(host)).toBe('inactive\ndisabled\n');
    });

    it('finds the newest member without a quorum, and shrinks to it', async () => {
      const [first, second, third] = HOSTS;
      const step = (at) => ofManual('Change the number of machines', at);
      const newest = async (host) =>
        Number(
          /last zxid (\w+)/.exec(
            await machines.type(ofManual('Find the newest member').replace(HOSTS.join(' '), host)),
          )[1],
        );
      await startMachines(HOSTS);
      await setUp(HOSTS);
      const writes = ledger();
      await writes.write('everywhere');
      await machines.powerOff(first);
      await untilServing([second, third]);
      await writes.write('without-the-first');
      await Promise.all([second, third].map((host) => machines.powerOff(host)));
      await reboot([first]);
      const ofFirst = await newest(first);
      await machines.powerOff(first);
      await reboot([third]);
      expect(await newest(third)).toBeGreaterThan(ofFirst);
      await machines.type([step(2).replace(/former='.*?'/, "former=''"), ...[3, 4, 5].map(step)].join('\n'));
      await writes.expectAll([third]);
    });

    it('moves the data and then the log to other disks, and starts only with them', async () => {
      const [host] = HOSTS;
      await startMachines([host]);
      await setUp([host]);
      const writes = ledger();
      for (const [disk, title] of [
        ['data-disk', 'Use another disk'],
        ['log-disk', 'Give the log its own disk'],
      ]) {
        await backUp(host);
        await writes.write(`before-${disk}`);
        await expect(machines.type(ofManual(title))).rejects.toThrow(`/mnt/${disk}`);
        await attachDisk(host, disk);
        expect(await machines.type(ofManual(title))).not.toContain('edited');
        await expect(machines.type(ofManual(title))).rejects.toThrow(/already\.\n$/);
        await writes.expectAll([host]);
        await writes.write(`on-${disk}`);
        expect(await on(host, `sudo grep -rl on-${disk} /var/lib/${disk}`)).toContain('/log.');
        await reboot([host]);
        await writes.expectAll([host]);
      }
      await machines.type(`sed -i /^dataLogDir/d ensemble/${host}/zoo.cfg`);
      await expect(install(host)).rejects.toThrow(/holds a transaction log.*so nothing is changed/s);
      await on(
        host,
        'sudo cp /etc/fstab fstab && sudo sed -i "s#^/var/lib/log-disk.*#none /mnt/log-disk broken nofail#" /etc/fstab',
      );
      await reboot([host]);
      expect(await unitState(host)).toBe('inactive\nenabled\n');
      await on(host, 'sudo cp fstab /etc/fstab');
      await reboot([host]);
      await writes.expectAll([host]);

      await backUp(host);
      await machines.type(ofManual('Backups'));
      await machines.type(ofManual('On the same machines').replace(/others='.*'/, "others=''"));
      await writes.expectAll([host]);
    });

    it('saves a server whose folder was moved under it, and finds its files there after the restart', async () => {
      const [host] = HOSTS;
      await startMachines([host]);
      await setUp([host]);
      const writes = ledger();
      await writes.write('before-the-move');
      const edit = `sed -i "s#^dataDir=.*#dataDir=${HOME}/moved#" ${HOME}/zoo.cfg`;
      await on(host, `sudo mv ${HOME}/data ${HOME}/moved && sudo ${edit}`);
      expect(await install(host)).toContain('The files of the running server are gone. From its memory: saved');
      await writes.expectAll([host]);
      const pid = () => on(host, 'pgrep -f "zkserver.* [s]tart-foreground"');
      const before = await pid();
      expect(await install(host)).not.toContain('are gone');
      // A server that was stopped for the move has left no myid behind.
      await on(host, `sudo rm ${HOME}/data/myid`);
      expect(await install(host)).not.toContain('are gone');
      expect(await pid()).toBe(before);
    });

    it('changes nothing for invalid settings, and checks those that will count', async () => {
      const [host] = HOSTS;
      await startMachines([host]);
      const steps = await machines.type(`npx zkserver setup ${host}; cp -r ensemble/${host} good`);
      const edit = (command) =>
        machines.type(`rm -r ensemble/${host}; cp -r good ensemble/${host}; cd ensemble/${host}; ${command}`);
      const files = () =>
        on(
          host,
          `sudo find /etc/passwd /etc/systemd/system ${HOME}* -name data -prune -o -type f -exec cksum {} + || true`,
        );
      async function expectRefusal(reason) {
        const before = await files();
        await expect(install(host)).rejects.toThrow(new RegExp(`${reason}.*so nothing is changed`, 's'));
        expect(await files()).toBe(before);
      }
      const invalid = "echo 'maxClientCnxns=200 # more' >> zoo.cfg";
      await edit(invalid);
      await expectRefusal('zoo.cfg:\\d+: maxClientCnxns');
      await edit(`sed -i 's#=server.pem#=${HOME}/server.pem#' zoo.cfg`);
      expect(await typeAll(commandsIn(steps, /^scp/))).toContain('It serves as leader.');

      for (const [command, reason] of [
        [invalid, 'maxClientCnxns'],
        ['echo > trusted-members.pem', `${HOME}/trusted-members.pem`],
        [`sed -i 's#=server.pem#=${HOME}/server.pem#' zoo.cfg; sed -i 2d server.pem`, `${HOME}/server.pem`],
        ["echo 'eval x' > java.env", `${HOME}/java.env`],
      ]) {
        await edit(command);
        await expectRefusal(reason);
      }
      await on(host, `rm ${host}/java.env`);

      // The machine's zoo.cfg counts, and names files that only the machine has.
      await on(
        host,
        `cd ${HOME} && sudo cp -p server.pem own.pem && sudo cp trusted-clients.pem ../clients.pem &&
        sudo sed -i "s#^ssl.keyStore.location=.*#ssl.keyStore.location=own.pem#; s#=trusted-clients.pem#=../clients.pem#" zoo.cfg`,
      );
      await edit(invalid);
      expect(await install(host)).toMatch(/It serves as leader.*zoo.cfg was edited, and stays/s);
      await edit('true');
      await on(host, `sudo chown root ${HOME}/own.pem`);
      await expectRefusal('own.pem.*zoo.cfg was edited on this machine');

      // Only the unit's group may read the key.
      await on(
        host,
        `sudo chgrp adm ${HOME}/own.pem && sudo chmod 640 ${HOME}/own.pem && cd /etc/systemd/system && sudo mkdir zkserver.service.d &&
        printf "[Service]\\nSupplementaryGroups=adm\\n" | sudo tee zkserver.service.d/group.conf &&
        sudo sed -i "s#^ssl.keyStore.location=.*#ssl.keyStore.location=server.pem#; s#^ssl.quorum.keyStore.location=.*#ssl.quorum.keyStore.location=own.pem#" ${HOME}/zoo.cfg &&
        sudo systemctl stop zkserver`,
      );
      expect(await install(host)).toMatch(/It serves as leader.*The settings are unchecked/s);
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
      expect(await machines.type(commandsIn(steps, /^scp/)[0].replace(' --new', ''))).toContain('waits for a quorum');
      await expect.poll(() => status(host)).toContain('no quorum');
      await sleep(OBSERVATION_MS);
      expect(await status(host)).toContain('no quorum');
      await typeAll(commandsIn(steps, /^scp/));
      await untilServing([host]);
      const pid = () => on(host, 'sudo systemctl show --value -p MainPID zkserver');
      const before = await pid();
      await expect(on(host, `sudo ${ZKSERVER} restart ${HOME}/zoo.cfg`)).rejects.toThrow('systemctl restart zkserver');
      expect(await pid()).toBe(before);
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
        `sudo systemctl stop zkserver && sudo ${ZKSERVER} recover ${HOME}/zoo.cfg && sudo systemctl start zkserver`,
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
