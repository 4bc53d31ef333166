import type { HostAddress, Transport } from 'zookeeper-client-ts';
import type { ServerStatus } from '../api.ts';

const TIMEOUT_MS = 3000;
const ANSWER_BYTES_MAX = 16 * 1024 * 1024;

export type Word = 'srvr' | 'mntr' | 'dirs' | 'cons';

export function ask(transport: Transport, address: HostAddress, word: Word, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const chunks: Buffer[] = [];
    let size = 0;
    const end = (error?: Error): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', onAbort);
      connection.close();
      if (size > 0) resolve(Buffer.concat(chunks).toString());
      else reject(error ?? new Error('it closed the connection without an answer'));
    };
    const onAbort = (): void => end();
    const connection = transport.connect(address, {
      onOpen: () => connection.write(Buffer.from(word)),
      onBytes: (bytes) => {
        chunks.push(Buffer.from(bytes));
        size += bytes.length;
        if (size > ANSWER_BYTES_MAX) end();
      },
      onClose: end,
    });
    const timer = setTimeout(() => end(new Error(`no answer within ${TIMEOUT_MS} ms`)), TIMEOUT_MS);
    signal.addEventListener('abort', onAbort);
  });
}

export const isRefusal = (answer: string): boolean => answer.includes('not in the whitelist');
export const isNotServing = (answer: string): boolean => answer.includes('not currently serving');

export function toServerStatus(address: string, answers: Readonly<Partial<Record<Word, string>>>): ServerStatus {
  const { srvr = '', mntr = '', dirs = '' } = answers;
  if (isNotServing(srvr)) return { address, role: 'not serving', refusedWords: [], figures: {} };
  const lines = new Map(
    [...[srvr, mntr, dirs].join('\n').matchAll(/^([^:\t\n]+)[:\t] ?(.*)$/gm)].map(([, name, value]) => [name, value]),
  );
  const toNumber = (text: string | undefined) => (text && Number.isFinite(Number(text)) ? Number(text) : undefined);
  const number = (name: string) => toNumber(lines.get(name));
  const [, latency, latencyMax] = lines.get('Latency min/avg/max')?.split('/') ?? [];
  const [snapshots, logs = 0] = [number('datadir_size'), number('logdir_size')];
  return {
    address,
    role: lines.get('Mode') ?? 'unknown',
    version: lines.get('Zookeeper version')?.split(/[-,]/)[0],
    zxid: /^0x[0-9a-f]+$/.exec(lines.get('Zxid') ?? '')?.[0],
    refusedWords: Object.entries(answers).flatMap(([word, answer]) => (isRefusal(answer) ? [word] : [])),
    figures: {
      latencyMs: toNumber(latency),
      latencyMaxMs: toNumber(latencyMax),
      outstanding: number('Outstanding'),
      received: number('Received'),
      connections: number('Connections'),
      znodes: number('Node count'),
      sessions: number('zk_global_sessions'),
      watches: number('zk_watch_count'),
      uptimeMs: number('zk_uptime'),
      openFiles: number('zk_open_file_descriptor_count'),
      openFilesMax: number('zk_max_file_descriptor_count'),
      voters: number('zk_quorum_size'),
      syncedFollowers: number('zk_synced_followers'),
      syncedObservers: number('zk_synced_observers'),
      // A server with one folder for both reports its size twice.
      diskBytes: snapshots === undefined || snapshots === logs ? snapshots : snapshots + logs,
    },
  };
}

/** The sessions in an answer to `cons`, with their clients' addresses. */
export const clientsIn = (cons: string): Map<string, string> =>
  new Map(
    [...cons.matchAll(/^ \/(\S+?)\[\d+\]\(.*?sid=(0x[0-9a-f]+)/gm)].map(([, address = '', id = '']) => [id, address]),
  );
