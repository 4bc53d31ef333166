export { type AdminServerConfig, ConfigError, type PrometheusConfig, type ServerConfig } from './config/config.ts';
export type { AuthenticationConfig, ClientSaslConfig, QuorumSaslConfig } from './config/sasl-config.ts';
export type { ServerTlsOptions, TlsConfig, TlsStore } from './config/tls-options.ts';
export { AdminServerError } from './node/admin-http.ts';
export type { HttpHandler, HttpVisitor, RelayedConnection, RelayHandler } from './node/http/http-handler.ts';
export { parseZooCfg } from './node/parse-zoo-cfg.ts';
export { type ServerAddress, ZooKeeperServer, type ZooKeeperServerOptions } from './node/zookeeper-server.ts';
export type {
  Address,
  Clock,
  Closeable,
  DialHandler,
  Disk,
  DiskFile,
  Done,
  Hash,
  ListenHandler,
  Machine,
  Millis,
  Network,
  PeerCertificate,
  Random,
  RunLog,
  RunLogFields,
  RunLogLevel,
  Stream,
  StreamHandler,
  TlsAcceptor,
  TlsContextName,
  TlsReport,
} from './ports.ts';
export { Server } from './server.ts';
export type { ServerOptions } from './server-options.ts';
export { StorageError } from './storage/storage-error.ts';
