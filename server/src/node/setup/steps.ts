/** What `zkserver setup` tells the operator to do. Each line with five spaces in front is a command. */
import { isAbsolute, join } from 'node:path';
import { localShell } from '../file-tools/local-shell.ts';
import { HOME } from './install-script.ts';
import { APPLICATION, connectStringOf, folderOf, isLocal, OPERATOR, type Plan } from './plan.ts';

/** The `secure_path` of sudo may lack /usr/local/bin, as on RHEL. A full path would not do: the commands look for `node`. */
const SUDO = 'sudo env PATH=/usr/local/bin:/usr/bin:/bin';

export function firstSteps(out: string, plan: Plan): string {
  const [servers, settings] = [quoted(connectStringOf(plan)), pathIn(out, OPERATOR, 'client.properties')];
  return `Type these commands in a project that has installed curator-ts. Elsewhere, npx looks for other people's packages.
${plan.hosts.every(isLocal) ? startHere(out, plan) : startOnMachines(out, plan)}
3. Copy the application's folder into your project. Its program leads until Ctrl-C:
     node ${pathIn(out, APPLICATION, 'main.mjs')}

Keep ${pathIn(out, OPERATOR)} safe: it can issue certificates, and a renewal needs it. To see the data:
     npx zkcli -server ${servers} -client-configuration ${settings} ls /
     npx zkconsole ${servers} --client-configuration ${settings}`;
}

function startOnMachines(out: string, plan: Plan): string {
  const check = `${SUDO} zkserver status ${HOME}/zoo.cfg && sudo systemctl start zkserver-backup`;
  return `Each machine needs systemd, Node, and this package for all users:
${SUDO} npm install --global TARBALL
Open port 2281 to the clients, and 2888 and 3888 between the machines.

1. Start the members. If you will restore a backup, leave out --new:
${installing(out, plan, ' --new')}
2. After a few seconds, check each one, and take its first backup:
${commands(plan.hosts.map((host) => `ssh -t ${host} ${quoted(check)}`))}`;
}

/** A machine can have only one installed member, so those on the loopback run in their folders. */
function startHere(out: string, { hosts }: Plan): string {
  const files = hosts.map((host) => pathIn(out, folderOf(host), 'zoo.cfg'));
  const shell = localShell();
  const { before, prefix, remark } = shell.variable('ZKCONSOLE_ENABLED', 'false');
  const start = (file: string, at: number) =>
    shell.inTurn(
      `npx zkserver initialize --configfile ${file} --myid ${at + 1}`,
      `${prefix}npx zkserver start ${file}`,
    );
  return `These steps are a trial on this machine, without backups or a start after a reboot.

1. Start the members. To end one, give its zoo.cfg to "npx zkserver stop":
${remark === undefined ? '' : `   ${remark}\n`}${commands([...before, ...files.flatMap(start)])}
2. After a few seconds, check each one:
${commands(files.map((file) => `npx zkserver status ${file}`))}`;
}

export function renewalSteps(out: string, plan: Plan): string {
  const ofMembers = plan.hosts.every(isLocal)
    ? 'Members that run in these folders load their certificates by themselves. For an installed one, run install.sh again.'
    : `Install the members' folders. The servers keep running:
${installing(out, plan, '')}
   Add --new only if this ensemble has never run.`;
  return `The installed ones stay valid, and keep their earlier end. A new client needs only step 2.

1. ${ofMembers}
2. Give each application its folder: ${plan.clients.map((name) => pathIn(out, name)).join(', ')}`;
}

const installing = (out: string, { hosts }: Plan, flags: string): string =>
  commands(
    hosts.flatMap((host) => {
      const [folder, target] = [folderOf(host), quoted(host.includes(':') ? `[${host}]:` : `${host}:`)];
      return localShell().inTurn(
        `scp -r ${pathIn(out, folder)} ${target}`,
        `ssh -t ${host} sudo sh ${folder}/install.sh${flags}`,
      );
    }),
  );

const commands = (lines: readonly string[]): string => lines.map((line) => `     ${line}`).join('\n');

/** No command may take the path for a flag, nor scp for a host. */
function pathIn(...parts: readonly string[]): string {
  const path = localShell().path(join(...parts));
  return quoted(!isAbsolute(path) && /^-|:/.test(path) ? `./${path}` : path);
}

const quoted = (word: string): string => localShell().quoted(word);
