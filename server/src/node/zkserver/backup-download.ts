/** Asks this machine's server for a backup, through its AdminServer. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { decodeText, isMisread, NOT_UTF8, printable } from 'zookeeper-protocol-ts/internal';
import { localAdminAddress, type ServerConfig } from '../../config/config.ts';
import { textOf } from '../../ports.ts';
import { ToolError } from '../file-tools/tool-output.ts';

/** The server says nothing while it writes the snapshot. */
const SILENCE_MS_MAX = 600_000;

export function readLogin(file: string): string {
  const login = decodeText(readFileSync(file)).trim();
  if (isMisread(login)) throw new ToolError(`${file}: ${NOT_UTF8}`);
  if (!/^[^\s:]+:\S+$/.test(login)) throw new ToolError(`${file} must have one line without spaces: user:password`);
  return login;
}

export async function requestSnapshot(config: ServerConfig, login: string): Promise<IncomingMessage> {
  const [{ admin }, address] = [config, localAdminAddress(config)];
  if (admin === undefined || address === undefined)
    throw new ToolError(
      'a backup needs the AdminServer on a fixed port, without admin.forceHttps. For HTTPS, use curl',
    );
  // A header has one character for each byte.
  const headers = { authorization: `digest ${Buffer.from(login).toString('latin1')}` };
  const request = get({ ...address, path: `${admin.commandUrl}/snapshot`, headers, agent: false });
  request.setTimeout(SILENCE_MS_MAX, () => request.destroy(new Error(`it was silent for ${SILENCE_MS_MAX} ms`)));
  // A later error also ends the response.
  request.on('error', () => undefined);
  const server = `the AdminServer at ${textOf(address)}`;
  const [response] = await once(request, 'response').catch((error) => {
    throw new ToolError(`${server} can't be asked: ${error.message || error.code}. Is the server running?`);
  });
  if (response.headers.last_zxid !== undefined) return response;
  const reason = /"command"\s*:\s*"snapshot",\s*"error"\s*:\s*"(.*)"/.exec(await text(response))?.[1];
  if (reason !== undefined && response.statusCode === 403)
    throw new ToolError(
      `${server} refuses the login: it must match the running server's DigestAuthenticationProvider.superDigest`,
    );
  const other = 'another program may have this port: change admin.serverPort';
  throw new ToolError(`${server} answers ${response.statusCode}: ${printable(reason ?? other)}`);
}
