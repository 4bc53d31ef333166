/**
 * The folder of `--out`. Its record, `operator/setup.json`, has the plan and the hashes of what was written. A file with
 * another hash was edited, and stays.
 *
 * The record is written first, with the old hash of each file and the new. So an interrupted run can be repeated.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { decodeText, isMisread, NOT_UTF8, toError } from 'zookeeper-protocol-ts/internal';
import { ToolError } from '../file-tools/tool-output.ts';
import { type Authorities, Authority } from './authority.ts';
import { foldersOf, HOW_TO_REPLACE, OPERATOR, type Plan } from './plan.ts';

/** Texts by their paths, which have forward slashes. */
export type Files = Readonly<Record<string, string>>;

export interface SetupRecord extends Plan {
  readonly format: 1;
  readonly hashes: Readonly<Record<string, readonly string[]>>;
}

const recordIn = (out: string): string => join(out, OPERATOR, 'setup.json');
const authorityIn = (out: string, of: keyof Authorities): string => join(out, OPERATOR, `${of}-authority.pem`);

/** @returns undefined before the first run. @throws ToolError */
export function readRecord(out: string): SetupRecord | undefined {
  const file = recordIn(out);
  if (!existsSync(file)) return undefined;
  try {
    const text = decodeText(readFileSync(file));
    if (isMisread(text)) throw new Error(NOT_UTF8);
    const record = JSON.parse(text);
    if (record.format !== 1) throw new Error('this version does not know its format');
    const isTexts = (list: unknown) => Array.isArray(list) && list.every((each) => typeof each === 'string');
    if (
      ![record.hosts, record.clients, ...Object.values(record.hashes ?? [0])].every(isTexts) ||
      record.hosts.length === 0
    )
      throw new Error('it lacks the hosts, the clients or the hashes');
    return record;
  } catch (error) {
    throw new ToolError(`${file} can't be read: ${toError(error).message}. Restore it, or ${HOW_TO_REPLACE}`);
  }
}

/** @throws ToolError */
export const readAuthorities = (out: string): Authorities => ({
  members: Authority.read(authorityIn(out, 'members')),
  clients: Authority.read(authorityIn(out, 'clients')),
});

/** @throws ToolError if the folder has an ensemble: certificates of new authorities would shut its members out */
export function createAuthorities(out: string, plan: Plan): Authorities {
  const taken = foldersOf(plan).find((name) => existsSync(join(out, name)));
  if (taken !== undefined) {
    throw new ToolError(
      `${join(out, taken)} exists, and ${recordIn(out)} does not. To renew, put the operator's folder back. If it is lost, ${HOW_TO_REPLACE}`,
    );
  }
  const authorities = { members: Authority.create('members'), clients: Authority.create('clients') };
  for (const of of ['members', 'clients'] as const) create(authorityIn(out, of), authorities[of].pem);
  return authorities;
}

/** @returns the paths of the edited files, which it has left alone */
export function writeFiles(out: string, files: Files, plan: Plan, earlier: SetupRecord | undefined): string[] {
  const hashes: Record<string, readonly string[]> = {};
  const edited: string[] = [];
  for (const [path, text] of Object.entries(files)) {
    const [file, known, wanted] = [join(out, path), earlier?.hashes[path] ?? [], hashOf(text)];
    const found = existsSync(file) ? hashOf(readFileSync(file)) : wanted;
    const isOurs = found === wanted || known.includes(found);
    if (!isOurs) edited.push(path);
    hashes[path] = isOurs ? [...new Set([found, wanted])] : known;
  }
  replace(recordIn(out), `${JSON.stringify({ format: 1, ...plan, hashes } satisfies SetupRecord, null, 2)}\n`);
  for (const [path, text] of Object.entries(files)) if (!edited.includes(path)) replace(join(out, path), text);
  return edited;
}

const hashOf = (content: string | Buffer): string => createHash('sha256').update(content).digest('hex');

function create(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(file, text, { flag: 'wx', mode: 0o600, flush: true });
}

/** A program may be reading the file. */
function replace(file: string, text: string): void {
  const unfinished = `${file}.unfinished`;
  rmSync(unfinished, { force: true });
  create(unfinished, text);
  renameSync(unfinished, file);
}
