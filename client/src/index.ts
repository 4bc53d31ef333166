/** The public API: ZooKeeper sessions, the Curator framework, and the protocol types that their users need. */
export {
  type Acl,
  AddWatchMode,
  type ClientInfo,
  CREATOR_ALL_ACL,
  CreateMode,
  type CreateModeName,
  ErrorCode,
  EventType,
  type Id,
  InvalidPathError,
  isEphemeral,
  isSequential,
  joinPath,
  KeeperState,
  nameOf,
  OPEN_ACL,
  Permission,
  parentOf,
  READ_ACL,
  type SessionId,
  type Stat,
  sequenceOf,
  validatePath,
  WatcherType,
  type Zxid,
} from 'zookeeper-protocol-ts';
export {
  type GssContext,
  type GssProvider,
  kerberosProvider,
  type SaslClientMechanism,
  type SaslCredentials,
  type SaslExchange,
  type SaslStep,
  toJson,
} from 'zookeeper-protocol-ts/internal';
export type { Authorization } from './connection/credentials.ts';
export { type EnsembleProvider, FixedEnsembleProvider } from './connection/ensemble-provider.ts';
export {
  type Attempt,
  type FrameworkEvents,
  IllegalStateError,
  type Lifecycle,
} from './connection/framework-connection.ts';
export {
  BoundedExponentialBackoffRetry,
  RetryForever,
  RetryNTimes,
  RetryOneTime,
  RetryUntilElapsed,
  SessionFailedRetryPolicy,
} from './connection/retry-policies.ts';
export { ExponentialBackoffRetry, type RetryContext, type RetryPolicy } from './connection/retry-policy.ts';
export { SessionFailedError, type SessionScope, type WithSessionOptions } from './connection/with-session.ts';
export {
  AuthFailedError,
  BadArgumentsError,
  BadVersionError,
  ClientClosedError,
  type ConnectionLossDetails,
  ConnectionLossError,
  EphemeralLimitError,
  EphemeralOnLocalSessionError,
  type ErrorDetails,
  FolderError,
  FrameTooLargeError,
  hasCode,
  InvalidAclError,
  InvalidArgumentError,
  InvalidConnectStringError,
  isZooKeeperError,
  MarshallingFailedError,
  NewConfigNoQuorumError,
  NoAuthError,
  NoChildrenForEphemeralsError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  NotReadOnlyError,
  NoWatcherError,
  OperationTimeoutError,
  PartlyDeletedError,
  QuotaExceededError,
  ReconfigDisabledError,
  ReconfigInProgressError,
  RuntimeInconsistencyError,
  SessionExpiredError,
  SessionMovedError,
  ThrottledOpError,
  TlsError,
  UnimplementedError,
  ZooKeeperError,
} from './errors/errors.ts';
export { isRetryable } from './errors/failure-table.ts';
export type { AbortSignalWith } from './events/on-abort.ts';
export { CuratorFrameworkFactory, CuratorFrameworkState } from './framework/factory.ts';
export { CuratorFramework, connect, WatcherRemoveCuratorFramework } from './framework/framework.ts';
export {
  type ConnectOptions,
  CuratorFrameworkBuilder,
  type Ensemble,
  type FrameworkOptions,
} from './framework/options.ts';
export { recommended, recommendedForApache } from './framework/recommended.ts';
export type { ACLProvider } from './operations/acl-provider.ts';
export { type CompressionProvider, DataInconsistencyError } from './operations/compression.ts';
export type { GetConfigBuilder, ReconfigBuilder, ReconfigOptions } from './operations/config.ts';
export type { CreateBuilder, CreatedZnode, CreateOptions } from './operations/create.ts';
export type { DeleteBuilder, DeleteOptions } from './operations/delete.ts';
export type { EnsurePathOptions } from './operations/ensure-path.ts';
export type { ExistsBuilder, ExistsOptions } from './operations/exists.ts';
export type { GetAclBuilder, GetAclOptions, ZnodeAcl } from './operations/get-acl.ts';
export type { GetChildrenBuilder, GetChildrenOptions, ZnodeChildren } from './operations/get-children.ts';
export type { GetDataBuilder, GetDataOptions, ZnodeData } from './operations/get-data.ts';
export { GzipCompressionProvider } from './operations/gzip-compression-provider.ts';
export { protectedIdOf, withoutProtection } from './operations/protection.ts';
export type { ReadOptions } from './operations/read-options.ts';
export type { SetAclBuilder, SetAclOptions } from './operations/set-acl.ts';
export type { SetDataBuilder, SetDataOptions } from './operations/set-data.ts';
export type {
  TransactionBuilder,
  TransactionCreateBuilder,
  TransactionCreateOptions,
  TransactionOp,
  TransactionSetDataBuilder,
  TransactionVersionBuilder,
} from './operations/transaction.ts';
export type {
  AddWatchBuilder,
  AddWatchOptions,
  RemoveWatchesBuilder,
  RemoveWatchesOptions,
  WatchesBuilder,
} from './operations/watches.ts';
export { type SchemaJsonOptions, schemaSetFromJson } from './schema/schema-json.ts';
export {
  type Allowance,
  recipeParentSchema,
  recipeSchema,
  type Schema,
  SchemaSet,
  SchemaViolationError,
  type SchemaWrite,
} from './schema/schema-set.ts';
export type { ConnectionState, ConnectionStateErrorPolicy } from './session/connection-state.ts';
export type { ZookeeperCompatibility } from './session/features/server-features.ts';
export type {
  Clock,
  Connection,
  ConnectionHandler,
  HostAddress,
  Ports,
  Timer,
  Transport,
} from './session/ports.ts';
export type { RequestTrace } from './session/request/session-request.ts';
export type { SessionState } from './session/session.ts';
export type { WatchedEvent, Watcher } from './session/watch-registry.ts';
export { closeOnSignals } from './shutdown/close-on-signals.ts';
export {
  type LogEntry,
  type LogFields,
  type Logger,
  type LogLevel,
  pinoLogger,
  winstonLogger,
} from './telemetry/logger.ts';
export type { ClientTls, TlsOptions } from './transport/tls-options.ts';
export type { WatchStreamOptions } from './watch/change-stream.ts';
export { DeserializationError } from './watch/deserialization-error.ts';
export type { TreeSelector } from './watch/tree-view.ts';
export { Znode, type ZnodeJson } from './watch/znode.ts';
export type {
  ChildrenChange,
  ExistenceChange,
  TreeChange,
  TreeSynced,
  ZnodeChange,
} from './watch/znode-change.ts';
export type { CallOptions } from './zookeeper/call.ts';
export type {
  ClientMessage,
  ConnectionStateMessage,
  RequestMessage,
  RetryMessage,
  SessionMessage,
} from './zookeeper/diagnostics.ts';
export type { MultiOperation, MultiReadOperation, MultiReadResult, MultiResult } from './zookeeper/multi.ts';
export type { ListOptions, VersionOptions, WatchOptions } from './zookeeper/options.ts';
export { ZooKeeper, type ZooKeeperOptions } from './zookeeper/zookeeper.ts';
