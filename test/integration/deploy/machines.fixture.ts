/**
 * Linux machines and an operator's workstation. Each has its own network, /etc and /var/lib, and an ordinary user who
 * may use sudo. Scripts stand in for ssh, scp and systemctl.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { type Host, Network } from './network.fixture.ts';

const USER = 'setup-test';
const HOME = `/var/lib/${USER}`;

/** Installs the package for all users, and into a project, in a folder that all machines see. */
export async function installPackage(folder: string): Promise<void> {
  fs.chmodSync(folder, 0o755);
  const packed = await run(process.execPath, [join(root, 'test/tools/pack.js'), folder, '.'], { cwd: root });
  const install = ['install', '--no-audit', '--no-fund', String(/^\S+\.tgz$/m.exec(packed))];
  await run('npm', [...install, '--global', '--prefix', folder], { cwd: folder });
  await run('npm', install, { cwd: await write(join(folder, 'project'), { 'package.json': {} }) });
  const commands = join(folder, 'commands');
  fs.cpSync(new URL('stand-ins', import.meta.url), commands, { recursive: true });
  const npx = (await run('which', ['npx'], { cwd: folder })).trim();
  for (const [name, file] of Object.entries({ node: process.execPath, npx, zkserver: join(folder, 'bin/zkserver') }))
    fs.symlinkSync(file, join(commands, name));
}

/** Its arguments: the machine's disk, the installation, the hosts file, and the folder with the machines' process ids. */
const BOOT = `
  cp -a /etc $1/etc; mkdir $1/lib $1/etc/test-machines
  mount --bind $1/etc /etc; mount --bind $1/lib /var/lib; mount --bind $2/commands /usr/local/sbin
  mount --bind $3 /etc/hosts; mount --bind $4 /etc/test-machines
  for each in /run /var/log; do mount -t tmpfs -o mode=755 none $each; done
  rm -f /etc/resolv.conf; echo 'nameserver 127.0.0.1' > /etc/resolv.conf
  useradd --create-home --home-dir ${HOME} --key HOME_MODE=0700 ${USER}
  cp -a $2/project/. ${HOME}; chown -R ${USER} ${HOME}; chmod 700 ${HOME}
  printf '%s\\n' 'Defaults !fqdn, secure_path=/usr/local/sbin:/usr/sbin:/usr/bin' '${USER} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers
  printf '%s\\n' offline=true update-notifier=false > ${HOME}/.npmrc
  echo "127.0.1.1 $(hostname)" >> /etc/hosts
  touch $1/booted
  exec bash -c 'while read -rt 1 <> <(:) || :; do :; done'`;

interface Machine {
  readonly host: Host;
  readonly disk: string;
  readonly holder: GuardedProcess;
  readonly pid: number;
}

export class Machines implements AsyncDisposable {
  readonly #installation: string;
  readonly #folder: string;
  readonly #network: Network;
  readonly #machines = new Map<string, Machine>();
  readonly #programs: GuardedProcess[] = [];

  private constructor(installation: string, folder: string, network: Network) {
    this.#installation = installation;
    this.#folder = folder;
    this.#network = network;
  }

  static async start(installation: string): Promise<Machines> {
    const folder = fs.mkdtempSync(join(installation, 'machines-'));
    fs.mkdirSync(join(folder, 'pids'));
    const machines = new Machines(installation, folder, await Network.start(folder));
    await machines.boot('workstation');
    return machines;
  }

  /** Starts a machine on an empty disk. If it runs, it loses its power first. @returns its address */
  async boot(name: string): Promise<string> {
    const former = this.#machines.get(name);
    await former?.holder.end('SIGKILL');
    const host = former?.host ?? (await this.#network.addHost(name));
    const disk = fs.mkdtempSync(join(this.#folder, `${name}-`));
    const [pids, log] = [join(this.#folder, 'pids'), join(disk, 'boot.log')];
    // The stand-in for ssh must see the processes of the others.
    const apart = name === 'workstation' ? [] : ['--pid', '--mount-proc'];
    const script = ['sh', '-ec', BOOT, 'boot', disk, this.#installation, host.hostsFile, pids];
    const holder = await GuardedProcess.start(
      [...host.prefix, 'unshare', '--mount', '--kill-child', ...apart, ...script],
      log,
    );
    while (!fs.existsSync(join(disk, 'booted')) || !this.#network.knows(host)) {
      if (holder.hasExited) throw new Error(`${name} has not started: ${fs.readFileSync(log)}`);
      await sleep(50);
    }
    const pid = Number(await run('pgrep', ['-P', String(holder.pid)], { cwd: '/' }));
    for (const each of [name, host.address]) fs.writeFileSync(join(pids, each), String(pid));
    this.#machines.set(name, { host, disk, holder, pid });
    return host.address;
  }

  /** Runs shell commands as the user, in the project on the workstation. @returns their output; rejects with it */
  type(script: string): Promise<string> {
    const [command = '', ...words] = this.#asUser(script);
    return run(command, words, { cwd: '/' });
  }

  /** The same for one command that keeps running. */
  async launch(command: string) {
    const log = join(this.#folder, `program-${this.#programs.length}.log`);
    fs.writeFileSync(log, '');
    const program = await GuardedProcess.start(this.#asUser(`exec ${command}`), log);
    this.#programs.push(program);
    return { output: () => fs.readFileSync(log, 'utf8'), end: () => program.end('SIGTERM') };
  }

  /** What the services of a machine have logged. */
  journal(name: string): string {
    const file = `${this.#machines.get(name)?.disk}/lib/journal`;
    return fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '';
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const holders = [...this.#machines.values()].map(({ holder }) => holder);
    await Promise.all([...this.#programs, ...holders].map((each) => each.end('SIGKILL')));
    await this.#network[Symbol.asyncDispose]();
  }

  #asUser(script: string): string[] {
    return [
      ...['nsenter', `--target=${this.#machines.get('workstation')?.pid}`, '--net', '--mount'],
      ...['setpriv', `--reuid=${USER}`, `--regid=${USER}`, '--init-groups', 'env', '-i', '-C', HOME, `HOME=${HOME}`],
      ...['PATH=/usr/local/sbin:/usr/bin', 'sh', '-ec', script],
    ];
  }
}
