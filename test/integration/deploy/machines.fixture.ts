/**
 * Linux machines and an operator's workstation. Each has its own network, /etc, /usr/local and /var/lib, and an ordinary
 * user who may use sudo. On the machines, systemd is process 1. Scripts stand in for ssh and scp.
 */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { type Host, Network } from './network.fixture.ts';

const USER = 'setup-test';
const HOME = `/var/lib/${USER}`;

/**
 * Installs Node and the package for all users, and the package into a project, in a folder that all machines see.
 * @returns the tarball, which npm can install there again without a registry
 */
export async function installPackage(folder: string): Promise<string> {
  fs.chmodSync(folder, 0o755);
  const packed = await run(process.execPath, [join(root, 'test/tools/pack.js'), folder], { cwd: root });
  const tarball = String(/^\S+\.tgz$/m.exec(packed));
  const install = ['install', '--no-audit', '--no-fund', '--cache', join(folder, 'cache'), tarball];
  await run('npm', [...install, '--global', '--prefix', join(folder, 'local')], { cwd: folder });
  await run('npm', install, { cwd: await write(join(folder, 'project'), { 'package.json': {} }) });
  fs.cpSync(new URL('stand-ins', import.meta.url), join(folder, 'local/bin'), { recursive: true });
  await run('sh', ['-ec', ADD_NODE, 'add', process.execPath], { cwd: folder });
  return tarball;
}

/** The machines hide a Node below /usr, so they get a copy. Any other may need the libraries beside it. */
const ADD_NODE = `
  case $1 in /usr/*) cp $1 local/bin/node ;; *) ln -s $1 local/bin/node ;; esac
  cp -r "$(dirname "$(readlink -f "$(command -v npm)")")/.." local/lib/node_modules/npm
  for each in npm npx; do ln -s ../lib/node_modules/npm/bin/$each-cli.js local/bin/$each; done
  printf '%s\\n' offline=true update-notifier=false audit=false prefix=/usr/local "registry=$(npm config get registry)" > npmrc
  # The cache has only the versions that this date has chosen.
  [ -z "$npm_config_before" ] || echo "before=$npm_config_before" >> npmrc`;

/** The only units of the system that a machine has. So no service of the host starts, and nothing touches its kernel. */
const UNITS =
  `{basic,sysinit,multi-user,local-fs,local-fs-pre,network-online,paths,slices,sockets,timers,shutdown,umount}.target
  systemd-journald.{service,socket}`.replace(/\s+/g, ' ');

/**
 * Its arguments: the machine's disk, the installation, the hosts file, and the folder with the machines' process ids.
 * As on RHEL, the secure_path of sudo lacks /usr/local/bin, and only that has Node.
 */
const MOUNT = `
  if [ ! -e $1/etc ]; then
    cp -a /etc $1/etc; cp -al $2/local $1/local
    mkdir $1/{lib,root,mnt,journal,units,generators,etc/test-machines}
    rm -rf $1/etc/systemd/{system,system-generators,*.conf.d} $1/etc/resolv.conf; mkdir $1/etc/systemd/system; : > $1/etc/fstab
    cp /lib/systemd/system-generators/systemd-fstab-generator $1/generators
    (cd /lib/systemd/system; cp ${UNITS} $1/units)
    mkdir $1/units/sysinit.target.wants; ln -s ../systemd-journald.service $1/units/sysinit.target.wants
  fi
  mount --bind $1/etc /etc; mount --bind $1/lib /var/lib; mount --bind $1/local /usr/local
  mount --bind $1/root /root; mount --bind $1/mnt /mnt
  mount --bind $3 /etc/hosts; mount --bind $4 /etc/test-machines
  [ ! -e /usr/bin/node ] || mount --bind /dev/null /usr/bin/node
  for each in /run /var/log; do mount -t tmpfs -o mode=755 none $each; done
  if [ ! -e ${HOME} ]; then
    echo 'nameserver 127.0.0.1' > /etc/resolv.conf
    useradd --create-home --home-dir ${HOME} --key HOME_MODE=0700 ${USER}
    for each in /root ${HOME}; do cp -a $2/cache $each/.npm; cp $2/npmrc $each/.npmrc; done
    cp -a $2/project/. ${HOME}; chown -R ${USER} ${HOME}; chmod 700 ${HOME}
    printf '%s\\n' 'Defaults !fqdn, secure_path=/sbin:/bin:/usr/sbin:/usr/bin' '${USER} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers
  fi
  echo "127.0.1.1 $(hostname)" >> /etc/hosts`;

const IDLE = `
  touch $1/booted
  while read -rt 1 <> <(:) || :; do :; done`;

/** As in a container: its own cgroups and devices, the kernel's settings read-only, and no power over clock or modules. */
const SYSTEMD = `
  mount --bind $1/units /lib/systemd/system; mount --bind $1/generators /lib/systemd/system-generators
  mkdir -p /run/log/journal /run/dev /run/systemd/system
  mount --bind $1/journal /run/log/journal
  mount -t tmpfs -o mode=755 none /run/dev; mkdir /run/dev/{pts,shm}
  cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} /run/dev
  mount --no-mtab --move /run/dev /dev
  mount --bind -o ro /proc/sys /proc/sys
  mount --bind /sys /sys; mount -o remount,bind,ro /sys; mount -t cgroup2 none /sys/fs/cgroup
  mount --make-rshared /
  printf '%s\\n' [Unit] Requires=multi-user.target After=multi-user.target [Service] "ExecStart=/bin/touch $1/booted" \\
    > /run/systemd/system/booted.service
  exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-mknod,-audit_control,-audit_read \\
    env -i container=other /lib/systemd/systemd --unit=booted.service`;

/** The folder of this process's own cgroup, in version 2. The machines' groups lie below it. */
function ownCgroup(): string | undefined {
  const top = /^\S+ (\S+) cgroup2 rw/m.exec(fs.readFileSync('/proc/self/mounts', 'utf8'))?.[1];
  const path = /^0::(.*)/m.exec(fs.readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  return top && path && join(top, path);
}

export const whyNoSystemd = (): string | undefined =>
  ownCgroup() === undefined ? 'systemd needs a writable cgroup2 file system' : undefined;

/** Waits until its processes are gone. */
async function removeCgroup(folder: string): Promise<void> {
  while (/^populated 1/m.test(fs.readFileSync(join(folder, 'cgroup.events'), 'utf8'))) await sleep(20);
  await run('find', [folder, '-type', 'd', '-delete'], { cwd: '/' });
}

interface Machine {
  readonly host: Host;
  readonly disk: string;
  readonly holder: GuardedProcess;
  /** The workstation has none. */
  readonly cgroup: string | undefined;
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
  async boot(name: string, { keepsDisk = false } = {}): Promise<string> {
    const former = this.#machines.get(name);
    await this.powerOff(name);
    const host = former?.host ?? (await this.#network.addHost(name));
    const disk = keepsDisk && former ? former.disk : fs.mkdtempSync(join(this.#folder, `${name}-`));
    const [pids, log, booted] = [join(this.#folder, 'pids'), join(disk, 'boot.log'), join(disk, 'booted')];
    fs.rmSync(booted, { force: true });
    // The stand-in for ssh must see the processes of the others.
    const cgroup = name === 'workstation' ? undefined : fs.mkdtempSync(`${ownCgroup()}/${basename(this.#folder)}-`);
    const enter = cgroup ? ['sh', '-ec', 'echo $$ > "$0/cgroup.procs"; exec "$@"', cgroup] : [];
    const apart = cgroup ? ['--pid', '--mount-proc', '--cgroup', '--uts', '--ipc'] : [];
    const script = ['bash', '-ec', MOUNT + (cgroup ? SYSTEMD : IDLE), 'boot', disk, this.#installation];
    const holder = await GuardedProcess.start(
      [...enter, ...host.prefix, 'unshare', '--mount', '--kill-child', ...apart, ...script, host.hostsFile, pids],
      log,
    );
    this.#machines.set(name, { host, disk, holder, cgroup });
    while (!fs.existsSync(booted) || !this.#network.knows(host)) {
      if (holder.hasExited) throw new Error(`${name} has not started: ${fs.readFileSync(log)}`);
      await sleep(50);
    }
    const pid = await run('pgrep', ['-P', String(holder.pid)], { cwd: '/' });
    for (const each of [name, host.address]) fs.writeFileSync(join(pids, each), pid.trim());
    return host.address;
  }

  async powerOff(name: string): Promise<void> {
    const machine = this.#machines.get(name);
    if (machine === undefined) return;
    for (const each of [name, machine.host.address]) fs.rmSync(join(this.#folder, 'pids', each), { force: true });
    await machine.holder.end('SIGKILL');
    if (machine.cgroup !== undefined && fs.existsSync(machine.cgroup)) await removeCgroup(machine.cgroup);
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
    const words = [`--directory=${this.#machines.get(name)?.disk}/journal`, '--unit=zkserver*', '--output=cat'];
    return spawnSync('journalctl', words, { encoding: 'utf8', maxBuffer: 2 ** 26 }).stdout;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.map((each) => each.end('SIGKILL')));
    await Promise.all([...this.#machines.keys()].map((name) => this.powerOff(name)));
    await this.#network[Symbol.asyncDispose]();
  }

  #asUser(script: string): string[] {
    const pid = fs.readFileSync(join(this.#folder, 'pids/workstation'), 'utf8');
    return [
      ...['nsenter', `--target=${pid}`, '--net', '--mount'],
      ...['setpriv', `--reuid=${USER}`, `--regid=${USER}`, '--init-groups', 'env', '-i', '-C', HOME, `HOME=${HOME}`],
      ...['PATH=/usr/local/bin:/usr/bin', 'sh', '-ec', script],
    ];
  }
}
