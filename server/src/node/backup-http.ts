import { open, rm, writeFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { type Id, toHex } from 'zookeeper-protocol-ts';
import { DATA_FILE_MODE } from 'zookeeper-protocol-ts/folder/internal';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { AuditLog } from '../admin/audit-log.ts';
import { authorize, CommandRefusal, identify } from '../admin/backup-access.ts';
import { BACKUP_COMMANDS, type BackupCommand } from '../admin/commands.ts';
import { type JsonObject, toJson } from '../admin/json.ts';
import { type Backup, readBackup, requireRestorable, UPLOAD_NAME } from '../admin/restore.ts';
import type { ServerView } from '../admin/server-view.ts';
import type { AdminServerConfig } from '../config/config.ts';
import type { Millis, RunLog } from '../ports.ts';
import { snapshotSlices } from '../storage/snapshot-writer.ts';
import { liftDeadline } from './admin-http.ts';
import { versionFolder } from './data-folders.ts';
import { nodeGzip } from './gzip.ts';
import { OpenedFile } from './readable-file.ts';
import type { RunningCore } from './running-core.ts';
import { systemHash } from './system-hash.ts';
import { remoteOf } from './tcp.ts';

export interface BackupHttpOptions {
  readonly admin: AdminServerConfig;
  readonly core: RunningCore;
  readonly runLog: RunLog;
  readonly audit: AuditLog | undefined;
  /** The subjects of the certificates that the clients' trust store covers. */
  readonly subjects: WeakMap<Socket, string>;
}

/** When a server whose files are gone stopped serving. Its backup has no later write. */
export const STRANDED_HEADER = 'stranded_since';

/** Which data a backup is of. Only backups with the same mark replace each other. */
export const MARK_HEADER = 'data_mark';

/** The intervals are those that Apache ZooKeeper 3.9.5 enforces by default. */
const RULES = {
  snapshot: { method: 'GET', intervalMs: 300 },
  restore: { method: 'POST', intervalMs: 300_000 },
} as const;

/** The AdminServer's commands `snapshot` and `restore`. Both stream through a file, and only one runs at a time. */
export class BackupHttp {
  readonly #options: BackupHttpOptions;
  readonly #allowedFrom: Partial<Record<BackupCommand, Millis>> = {};
  #running: Promise<unknown> | undefined;

  constructor(options: BackupHttpOptions) {
    this.#options = options;
  }

  /** @returns whether the request is for one of the two commands */
  take(request: IncomingMessage, response: ServerResponse): boolean {
    const [path = '', query] = (request.url ?? '').split('?');
    const prefix = `${this.#options.admin.commandUrl}/`;
    const command = path.startsWith(prefix) ? BACKUP_COMMANDS.get(path.slice(prefix.length)) : undefined;
    if (command !== undefined) void this.#serve(command, new URLSearchParams(query), request, response);
    return command !== undefined;
  }

  /** Waits until no command uses the data folder. Close the connections first. */
  async close(): Promise<void> {
    await Promise.allSettled([this.#running]);
  }

  async #serve(command: BackupCommand, query: URLSearchParams, request: IncomingMessage, response: ServerResponse) {
    const { core, runLog, audit, subjects } = this.#options;
    const address = remoteOf(request.socket)?.host ?? '';
    let identities: readonly Id[] | undefined;
    const record = (result: 'success' | 'failure') =>
      identities && audit?.write({ client: { identities, remoteHost: address }, operation: command, result });
    try {
      this.#requireEnabled(command, request, response);
      const view = core.server.view();
      const caller = { address, authorization: request.headers.authorization, subject: subjects.get(request.socket) };
      identities = identify(caller, view.config, systemHash);
      authorize(identities, view);
      core.server.checkFolders();
      if (command === 'snapshot') await this.#snapshot(query, response, () => record('success'));
      else await this.#restore(request, response, () => record('success'));
    } catch (cause) {
      const { message } = toError(cause);
      const status = cause instanceof CommandRefusal ? cause.status : 500;
      if (status === 500) runLog.warn(`the command ${command} of ${address} failed: ${message}`);
      if (response.headersSent) return void response.destroy();
      record('failure');
      // Discard the rest of the body, so that a caller who is still sending gets the answer.
      request.resume();
      answer(response, status, { command, error: message });
    }
  }

  #requireEnabled(command: BackupCommand, request: IncomingMessage, response: ServerResponse): void {
    if (this.#options.admin[`${command}Enabled`] !== true)
      throw new CommandRefusal(503, `The command is turned off: set admin.${command}.enabled=true`);
    const { method } = RULES[command];
    if (request.method === method) return;
    response.setHeader('Allow', method);
    throw new CommandRefusal(405, `The command needs ${method}`);
  }

  /** Runs `work` within the rate limit. A failure doesn't count, so that a wrong file doesn't delay the right one. */
  async #limited<T>(command: BackupCommand, work: () => Promise<T>): Promise<T> {
    const { core, admin } = this.#options;
    if (this.#running !== undefined) throw new CommandRefusal(429, 'Another snapshot or restore is running');
    const now = core.server.now();
    const waitMs = Math.ceil((this.#allowedFrom[command] ?? now) - now);
    if (waitMs > 0) throw new CommandRefusal(429, `Try again in ${waitMs} ms (admin.rateLimiterIntervalInMS)`);
    const running = work();
    this.#running = running;
    try {
      const result = await running;
      this.#allowedFrom[command] = now + (admin.rateLimitIntervalMs ?? RULES[command].intervalMs);
      return result;
    } finally {
      this.#running = undefined;
    }
  }

  async #snapshot(query: URLSearchParams, response: ServerResponse, onDone: () => void): Promise<void> {
    const { core, admin } = this.#options;
    const isStreamed = (query.get('streaming') ?? 'true').toLowerCase() === 'true';
    const view = core.server.view();
    if (view.stranded !== undefined && !isStreamed) throw new CommandRefusal(503, view.stranded.reason);
    if (core.dataMark !== undefined) response.setHeader(MARK_HEADER, core.dataMark);
    if (view.stranded !== undefined) {
      const { sinceWallMs } = view.stranded;
      return this.#limited('snapshot', () => this.#rescue(view, sinceWallMs, response, onDone));
    }
    const { name, zxid } = await this.#limited('snapshot', () => core.takeSnapshot());
    const file = await open(this.#pathOf(name));
    try {
      const { size } = await file.stat();
      onDone();
      response
        .setHeader('last_zxid', toHex(zxid))
        .setHeader('snapshot_size', size)
        .setHeader('Cache-Control', 'no-store');
      if (!isStreamed) return answer(response, 200, { command: 'snapshot', error: null });
      response.setTimeout(admin.idleTimeoutMs);
      response.writeHead(200, { 'Content-Type': 'application/octet-stream', 'Content-Length': size });
      await pipeline(file.createReadStream({ end: size - 1 }), response);
    } finally {
      await file.close();
    }
  }

  /** Sends the memory of a server whose files are gone. It has no folder to write to, so the size is unknown. */
  async #rescue({ database, config }: ServerView, since: Millis, response: ServerResponse, onDone: () => void) {
    onDone();
    response.setTimeout(this.#options.admin.idleTimeoutMs);
    response.writeHead(200, {
      last_zxid: toHex(database.lastZxid),
      [STRANDED_HEADER]: new Date(since).toISOString(),
      'Cache-Control': 'no-store',
      'Content-Type': 'application/octet-stream',
    });
    const options = { database, withDigest: config.digestEnabled, withLastZxid: config.serializeLastZxid };
    await pipeline(function* () {
      for (const slice of snapshotSlices(options)) yield Buffer.from(slice);
    }, response);
  }

  async #restore(request: IncomingMessage, response: ServerResponse, onDone: () => void): Promise<void> {
    const { core } = this.#options;
    const zxid = await this.#limited('restore', async () => {
      requireRestorable(core.server.view());
      const backup = await this.#receive(request);
      await core.restore(backup);
      return backup.lastZxid;
    });
    onDone();
    answer(response, 200, { last_zxid: zxid, command: 'restore', error: null });
  }

  /** An upload may take any time, as long as it makes progress. */
  async #receive(request: IncomingMessage): Promise<Backup> {
    const path = this.#pathOf(UPLOAD_NAME);
    const { socket } = request;
    liftDeadline(request);
    socket.setTimeout(this.#options.admin.idleTimeoutMs);
    try {
      // A full disk must not destroy the connection: the caller needs the reason.
      await writeFile(path, request.iterator({ destroyOnReturn: false }), { mode: DATA_FILE_MODE });
      socket.setTimeout(0);
      using file = new OpenedFile(path);
      return readBackup(file, nodeGzip);
    } finally {
      await rm(path, { force: true });
    }
  }

  #pathOf(name: string): string {
    return join(versionFolder(this.#options.core.server.view().config.dataDir), name);
  }
}

function answer(response: ServerResponse, status: number, fields: JsonObject): void {
  const body = toJson(fields);
  response.writeHead(status, { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) });
  response.end(body);
}
