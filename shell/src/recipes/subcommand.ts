/** What `jobs` and `schedule` share: the check of a subcommand's words, its client, and the safety of its text. */
import { type CuratorFramework, OPEN_ACL } from 'zookeeper-client-ts';
import { messageOf, refuseMaskedAcl } from 'zookeeper-console-ts/internal';
import { printable } from 'zookeeper-protocol-ts/internal';
import type { Answer, ClientAccess } from '../commands/command.ts';
import { CommandError } from '../commands/command-error.ts';
import type { Arguments } from '../commands/command-line.ts';
import { closeClient, openClient } from './own-client.ts';
import { flagsOf, wordsOf } from './usage.ts';

export interface Call<Name> extends Arguments {
  readonly path: string;
  readonly name: Name;
}

/** `words` are those after the subcommand, which is `status` by default. @throws CommandError */
export function toCall<Name extends string>(
  command: string,
  syntax: Readonly<Record<Name, string>>,
  typed: Arguments,
): Call<Name> {
  const [path = '', given = 'status', ...words] = typed.words;
  const names = Object.keys(syntax) as Name[];
  const name = names.find((each) => each === given);
  if (name === undefined) throw new CommandError(`${command} has no subcommand ${given}. It has: ${names.join(', ')}`);
  const { min, max } = wordsOf(syntax[name]);
  const known = flagsOf(syntax[name]);
  if (words.length < min || words.length > max || [...typed.flags.keys()].some((flag) => !(flag in known)))
    throw new CommandError(`${command} path ${name} ${syntax[name]}`.trimEnd());
  return { path, name, words, flags: typed.flags };
}

export interface Scope {
  readonly client: CuratorFramework;
  readonly signal: AbortSignal;
  /** Call it before a write. New znodes then get the ACL of this one, so that a protected recipe stays protected. */
  copyAclOf(path: string): Promise<void>;
  /** Adds a line to the answer's warnings. */
  warn(line: string): void;
}

/** Others have written the ids, errors and names. So each line of the answer is escaped, also for a pipe. */
export async function answerWith(
  { options, identities, signal }: ClientAccess,
  use: (scope: Scope) => Promise<Answer>,
): Promise<Answer> {
  let acl = OPEN_ACL;
  const aclProvider = { getDefaultAcl: () => acl, getAclForPath: () => acl };
  const client = await openClient(options, { authorization: identities, aclProvider, signal });
  const warnings: string[] = [];
  client.on('error', (error) => void warnings.push(messageOf(error)));
  const copyAclOf = async (path: string) => {
    ({ acl } = await client.getACL(path, { signal }));
    try {
      refuseMaskedAcl(path, acl);
    } catch (refusal) {
      throw new CommandError(messageOf(refusal), { code: 'NO_AUTH', path });
    }
  };
  try {
    const answer = await use({ client, signal, copyAclOf, warn: (line) => void warnings.push(line) });
    const escaped = (lines: readonly string[] = []) => lines.map((line) => printable(line));
    const json = warnings.length === 0 ? answer.json : { ...answer.json, warnings };
    return { ...answer, out: escaped(answer.out), err: escaped(warnings), json };
  } finally {
    await closeClient(client);
  }
}

export const notThere = (what: string, path: string): CommandError =>
  new CommandError(
    `there is no ${what} at ${path}: check the path. It must begin with the application's namespace, if that has one`,
    { code: 'NO_NODE', path },
  );
