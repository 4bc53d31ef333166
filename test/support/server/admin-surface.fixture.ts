/** A server with every word, command and metric turned on, and a way to ask for each of them. */
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { type RunLog, ZooKeeperServer, type ZooKeeperServerOptions } from 'zookeeper-server-ts';
import { commandLinks } from '../../../server/src/admin/commands.ts';
import { FOUR_LETTER_WORDS } from '../../../server/src/admin/four-letter-words.ts';

const host = '127.0.0.1';
const PATHS = [...(commandLinks('/commands').match(/(?<=href=")[^"]+/g) ?? []), '/ready'];

export async function startWithAdmin(runLog: RunLog, options: Partial<ZooKeeperServerOptions> = {}) {
  const dataDir = await mkdtemp(join(tmpdir(), 'admin-surface-'));
  const server = await ZooKeeperServer.start({
    dataDir,
    clientPort: 0,
    clientPortAddress: host,
    fourLetterWords: new Set(['*']),
    auditEnabled: true,
    admin: { host, port: 0, commandUrl: '/commands', idleTimeoutMs: 30_000 },
    prometheus: { host, port: 0, withProcess: true },
    runLog,
    ...options,
  });
  onTestFinished(async () => {
    await server.close();
    await rm(dataDir, { recursive: true });
  });
  return server;
}

/** The answers by word or path. The metrics come first, because `srst` resets them. */
export async function askEverything(server: ZooKeeperServer): Promise<Map<string, string>> {
  const answers = new Map<string, string>();
  const get = async (port: number | undefined, path: string) =>
    answers.set(path, await (await fetch(`http://${host}:${port}${path}`)).text());
  await get(server.prometheusAddress?.port, '/metrics');
  for (const word of FOUR_LETTER_WORDS) {
    const socket = connect(server.address.port, host);
    socket.write(word === 'stmk' ? `${word}${'\0'.repeat(8)}` : word);
    answers.set(word, await text(socket));
  }
  for (const path of PATHS) await get(server.adminAddress?.port, path);
  return answers;
}
