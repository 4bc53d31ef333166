/**
 * `zkserver install-step`: what `install.sh` can't do in the shell. It is not for operators, and not in the usage.
 * Written scripts outlive an upgrade of the package, so the words and the exit codes must stay.
 */
import { once } from 'node:events';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { printable } from 'zookeeper-protocol-ts/internal';
import { localAdminAddress, type ServerConfig } from '../../config/config.ts';
import type { RunLog } from '../../ports.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { TlsContexts } from '../tls/tls-contexts.ts';

/** What the other commands of `zkserver` do too. */
interface Commands {
  /** @throws ConfigError if a start would refuse the settings */
  readForStart(file: string): Promise<ServerConfig>;
  readForStatus(file: string): Promise<ServerConfig>;
  /** @returns `Mode: leader`, for example */
  modeOf(config: ServerConfig): Promise<string | undefined>;
}

/** Without words it does nothing, which tells the script that this version has the command. */
export async function installStep([step, file, ...rest]: readonly string[], commands: Commands): Promise<void> {
  if (step === undefined) return;
  if (file === undefined || rest.length > 0 || (step !== 'check' && step !== 'state'))
    throw new ToolError('install-step is only for the install.sh of "zkserver setup"');
  if (step === 'check') return checkCertificates(await commands.readForStart(file));
  console.log(await stateOf(await commands.readForStatus(file), commands));
}

/** The server logs the warnings when it starts. */
const SILENT: RunLog = { info: () => undefined, warn: () => undefined, error: () => undefined };

/** Reads them as a start does. @throws ConfigError */
async function checkCertificates(config: ServerConfig): Promise<void> {
  (await TlsContexts.load(config, SILENT)).close();
}

/** A member passes through other states on its way to a leader, so these are reported only if they last. */
const SETTLE_MS = 5000;
const ASK_AGAIN_MS = 250;

/** @returns a sentence about a server that answers. @throws ToolError if no further member's start will make it serve */
async function stateOf(config: ServerConfig, { modeOf }: Commands): Promise<string> {
  const deadline = performance.now() + SETTLE_MS;
  for (; ; await sleep(ASK_AGAIN_MS)) {
    const [, verdict, reason = ''] = /^(ready|not ready): (.*)\n$/.exec(await readinessOf(config)) ?? [];
    if (verdict === undefined) return stateWithoutHttp(await modeOf(config));
    if (verdict === 'ready') return `It serves as ${reason}.`;
    if (reason.startsWith('this server leads')) return 'It is the leader, and leaves the clients to the others.';
    if (reason.startsWith('no leader'))
      return 'It waits for a quorum. That is normal before the other members run, and before a restore.';
    if (performance.now() < deadline) continue;
    if (/^(elected as leader|synchronizing)/.test(reason)) return `It does not serve yet: ${reason}.`;
    throw new ToolError(printable(reason));
  }
}

function stateWithoutHttp(mode: string | undefined): string {
  if (mode !== undefined) return `It serves as ${mode.replace('Mode: ', '')}.`;
  return "It does not serve. Its /ready can't be asked, so only its log says whether it waits for a quorum or stays out.";
}

const ANSWER_MS_MAX = 5000;

/** @returns the answer of `/ready`; empty if the AdminServer is off, needs HTTPS, or still has its former port */
async function readinessOf(config: ServerConfig): Promise<string> {
  const address = localAdminAddress(config);
  if (address === undefined) return '';
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const request = get({ ...address, path: '/ready', agent: false, signal });
  // A later error also ends the response.
  request.on('error', () => undefined);
  return once(request, 'response')
    .then(([response]) => text(response))
    .catch(() => '');
}
