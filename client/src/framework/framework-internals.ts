/** The {@link ClientInternals} of a `CuratorFramework`. */

import { toHex } from 'zookeeper-protocol-ts';
import type { ClientInternals } from '../client-internals.ts';
import type { Access } from '../connection/access.ts';
import type { FrameLimits } from '../connection/frame-limits.ts';
import type { FrameworkConnection, Lifecycle } from '../connection/framework-connection.ts';
import type { Loss } from '../connection/loss-lines.ts';
import type { WatchScope } from '../connection/watch-scope.ts';
import type { Workload } from '../drain/workload.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import { isSessionOver } from '../errors/failure-table.ts';
import { aclFor } from '../operations/acl-provider.ts';
import { fromStored } from '../operations/compression.ts';
import type { GetDataOptions } from '../operations/get-data.ts';
import type { OperationScope } from '../operations/operation-scope.ts';
import { type ConnectionState, isErrorState } from '../session/connection-state.ts';
import { closeAtExit } from '../shutdown/close-at-exit.ts';
import type { Origin } from '../telemetry/failure-line.ts';
import { isLogging, type LogEntry, type LogLevel, log } from '../telemetry/logger.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { FrameworkParts } from './parts.ts';

/** What is read of the client itself. */
interface Framework {
  readonly lifecycle: Lifecycle;
  readonly connected: boolean;
  readonly zookeeper: ZooKeeper;
}

export class FrameworkInternals<Client extends Framework> implements ClientInternals<Client> {
  readonly random: () => number;
  readonly lockData: Uint8Array;
  readonly processName: string | undefined;
  readonly reentrant: boolean | undefined;
  readonly isView: boolean;
  readonly hasLeasePolicy: boolean;
  readonly workload: Workload;
  readonly #client: Client;
  readonly #parts: FrameworkParts;
  readonly #connection: FrameworkConnection;
  readonly #scope: OperationScope;
  readonly #toView: (parts: FrameworkParts) => Client;
  #bookkeeping: Client | undefined;
  #stopClosingAtExit: (() => void) | undefined;

  constructor(client: Client, parts: FrameworkParts, scope: OperationScope, toView: (parts: FrameworkParts) => Client) {
    this.#client = client;
    this.#parts = parts;
    this.#connection = parts.connection;
    this.#scope = scope;
    this.#toView = toView;
    this.random = parts.connection.random;
    this.lockData = parts.lockData;
    this.processName = parts.processName;
    this.reentrant = parts.reentrant;
    this.isView = parts.isView;
    this.hasLeasePolicy = parts.errorPolicy === 'lease';
    this.workload = parts.shared.workload;
  }

  get operationTimeoutMs(): number | undefined {
    return this.#connection.calls.settings.operationTimeoutMs;
  }

  get frameLimits(): FrameLimits {
    const { namespace, aclProvider, defaultData, compression } = this.#parts;
    const { requestBytesMax, replyBytesMax, rootBytes } = this.#connection.frameLimitsAt(namespace.root);
    const aclOf = (path: string) => aclFor(aclProvider, namespace.root + path);
    const toStored = (path: string, data: Uint8Array) =>
      compression.isDefault ? compression.provider.compress(path, data) : data;
    return { requestBytesMax, replyBytesMax, rootBytes, defaultDataBytes: defaultData.length, aclOf, toStored };
  }

  get access(): Access {
    return this.#connection.accessTo(this.#parts.namespace.root);
  }

  get bookkeeping(): Client {
    if (this.#parts.lasting === 'session') return this.#client;
    this.#bookkeeping ??= this.#toView({ ...this.#parts, lasting: 'session', isView: true });
    return this.#bookkeeping;
  }

  get operationScope(): OperationScope {
    return this.#scope;
  }

  get watchScope(): WatchScope {
    const { connection, namespace, schemaSet, session } = this.#parts;
    const decompress = async (path: string, stored: Buffer): Promise<Buffer> => {
      try {
        return await fromStored(this.#scope, path, stored);
      } catch (error) {
        // No reason to end the stream, or to hide the znode.
        connection.reportError(error, { path });
        return stored;
      }
    };
    const decode = this.#scope.compression.isDefault ? decompress : undefined;
    return { connection, namespace, schemaSet, session, decompress, decode };
  }

  get cleanUp(): Promise<void> | undefined {
    return this.#connection.background.done;
  }

  async decompress(path: string, stored: Buffer, options: Pick<GetDataOptions, 'decompressed'> = {}): Promise<Buffer> {
    const { decompressed = this.#scope.compression.isDefault } = options;
    return decompressed ? fromStored(this.#scope, path, stored) : stored;
  }

  get stateChanges(): number {
    return this.#connection.stateChanges;
  }

  get graceEnd(): number {
    return this.#connection.graceEnd;
  }

  get proofEnd(): number {
    return this.#connection.proofEnd;
  }

  onGraceCancelled(listener: () => void): () => void {
    return this.#connection.onGraceCancelled(listener);
  }

  isErrorState(state: ConnectionState): boolean {
    return isErrorState(this.#parts.errorPolicy, state);
  }

  reportError(error: unknown, where?: Origin): void {
    if (this.#client.lifecycle === 'STOPPED' && isSessionOver(error)) return;
    this.#connection.reportError(error, { namespace: this.#namespace, ...where });
  }

  log(kind: LogLevel | 'notice' | 'alert', toEntry: () => LogEntry): void {
    const { recipeLogger, noticeLogger } = this.#parts;
    const logger = kind === 'notice' || kind === 'alert' ? noticeLogger : recipeLogger;
    const level = kind === 'notice' ? 'info' : kind === 'alert' ? 'warn' : kind;
    if (!isLogging(logger, level)) return;
    const { line, ...fields } = toEntry();
    log(logger, level, line, {
      session: toHex(this.#connection.sessionId),
      server: this.#client.connected ? this.#client.zookeeper.server : undefined,
      state: this.#connection.state,
      namespace: this.#namespace,
      ...fields,
    });
  }

  get #namespace(): string | undefined {
    return this.#parts.namespace.root.slice(1) || undefined;
  }

  noteLoss(loss: Loss): void {
    this.#connection.noteLoss(loss);
  }

  /** Lets the session end with the process, until the client is closed or outlasts it. */
  closeAtExit(): void {
    this.#stopClosingAtExit = closeAtExit(this.#connection);
  }

  async drainAndClose(timeoutMs: number | undefined): Promise<void> {
    const { workload } = this;
    const endSession = (): Promise<void> => {
      const closed = this.#connection.close();
      workload.onClosed();
      return closed;
    };
    // Before the start, and after the session was closed at the exit, no wait would help.
    if (this.#client.lifecycle === 'STARTED') {
      workload.close(timeoutMs, endSession);
      await workload.whenDrained();
    }
    await endSession();
    this.#stopClosingAtExit?.();
  }

  whenClosed(): Promise<void> {
    return this.#connection.whenClosed();
  }

  outlastProcess(): void {
    if (this.#parts.hasFolderTimeout) {
      const problem = "in a folder, a dead process would keep its locks for an hour: set the client's sessionTimeoutMs";
      throw new InvalidArgumentError(
        'closeAtExit',
        `${problem} to the time that its children may go on, such as 40_000`,
      );
    }
    this.#connection.outlastProcess();
    this.#stopClosingAtExit?.();
  }
}
