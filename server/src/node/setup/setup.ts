import { join } from 'node:path';
import { folderPathOf } from '../file-tools/folder-argument.ts';
import { localShell } from '../file-tools/local-shell.ts';
import { parseTool } from '../file-tools/tool-arguments.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import type { Authorities } from './authority.ts';
import { applicationFolder, operatorFolder } from './client-folder.ts';
import { memberFolder } from './member-folder.ts';
import { createAuthorities, type Files, readAuthorities, readRecord, writeFiles } from './output.ts';
import { folderOf, OPERATOR, type Plan, toPlan } from './plan.ts';
import { firstSteps, renewalSteps } from './steps.ts';

const USAGE = `usage: zkserver setup [--out FOLDER] [--client NAME]... HOST...
  Writes the files of a secured ensemble for one, three or five machines, and prints the next steps. It contacts nobody.
  A second run renews the certificates, and needs no hosts. It keeps the authorities and every edited file.
  --out FOLDER   default: ./ensemble
  --client NAME  adds a folder for another application`;

const FLAGS = {
  out: { type: 'string' },
  client: { type: 'string', multiple: true },
  help: { type: 'boolean', short: 'h' },
} as const;

/**
 * Writes a folder for each member, each application and the operator.
 * @throws if it can't; invalid arguments change nothing
 */
export function setup(words: readonly string[]): void {
  const { values: flags, positionals: hosts } = parseTool(words, FLAGS);
  const { client: clients = [] } = flags;
  const out = folderPathOf(flags.out ?? 'ensemble');
  if (flags.help || hosts.join() === 'help') return console.log(USAGE);
  if (out === '') throw new ToolError('--out needs the name of a folder');
  const earlier = readRecord(out);
  if (earlier === undefined && hosts.length === 0)
    throw new ToolError(`${join(out, OPERATOR)} has no ensemble to renew. For a new one, name its hosts\n${USAGE}`);
  const plan = toPlan({ hosts, clients }, earlier);
  const authorities = earlier === undefined ? createAuthorities(out, plan) : readAuthorities(out);
  const edited = writeFiles(out, filesOf(out, plan, authorities), plan, earlier);
  const end = authorities.members.issuesUntil.toISOString().slice(0, 10);
  console.log(
    `${earlier ? 'Renewed' : 'Wrote'} ${out}. The new certificates end on ${end}: run this command again before that.\n`,
  );
  console.log(earlier ? renewalSteps(out, plan) : firstSteps(out, plan));
  const sign = localShell().unquotableIn(out);
  if (sign !== undefined)
    console.error(`warning: your shell may expand the ${sign} in ${out}, even in quotes. Escape it in these commands`);
  for (const path of edited)
    console.error(`warning: ${join(out, path)} was edited, and is not renewed. To get a new one, move it away`);
  const count = plan.hosts.length;
  if (count % 2 === 0)
    console.error(`warning: ${count} is an even number of machines. One machine fewer survives as many failures`);
}

function filesOf(out: string, plan: Plan, authorities: Authorities): Files {
  return Object.fromEntries([
    ...inFolder(OPERATOR, operatorFolder(out, plan, authorities)),
    ...plan.hosts.flatMap((host) => inFolder(folderOf(host), memberFolder(host, plan, authorities))),
    ...plan.clients.flatMap((name) => inFolder(name, applicationFolder(name, plan, authorities))),
  ]);
}

/** The folders often lie in a project, and their keys must not be committed with it. */
const inFolder = (folder: string, files: Files): [path: string, text: string][] =>
  Object.entries({ '.gitignore': '*.pem\n*.login\n*.unfinished\n/data/*\n!/data/myid\n', ...files }).map(
    ([name, text]) => [`${folder}/${name}`, text],
  );
