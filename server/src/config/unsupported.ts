/**
 * Apache ZooKeeper settings that this server recognizes but does not implement. A setting prevents the start if
 * ignoring it would admit unauthorized clients, lose data, or start a different setup. The others cause a warning that
 * explains why they have no effect.
 */

/**
 * Where Apache ZooKeeper reads a setting: under its key in zoo.cfg, as the Java property `zookeeper.KEY`, or as the
 * property `KEY`.
 */
export type ReadFrom = 'zoo.cfg' | 'property' | 'plain property';

export type Verdict =
  | { readonly kind: 'refused'; readonly why: string }
  /** `isOfEnsemble`: the setting doesn't apply to a standalone server, here or in Apache ZooKeeper. */
  | { readonly kind: 'withoutEffect'; readonly why: string; readonly isOfEnsemble: boolean }
  /** The value needs no missing feature. */
  | { readonly kind: 'inOrder' };

/** @returns undefined if the tables below don't list the setting */
export function verdictOn(key: string, value: string, from: ReadFrom): Verdict | undefined {
  const isMeant = (setting: Unsupported): boolean => setting.from === from && setting.keys.test(key);
  const refused = REFUSED.find(isMeant);
  const ofEnsembles = OF_ENSEMBLES.find(isMeant);
  const setting = refused ?? ofEnsembles ?? WITHOUT_EFFECT.find(isMeant);
  if (setting === undefined) return undefined;
  const { asksFor, inOrder, why } = setting;
  if (asksFor?.test(value) === false || inOrder?.test(value) === true) return { kind: 'inOrder' };
  if (refused !== undefined) return { kind: 'refused', why };
  return { kind: 'withoutEffect', why, isOfEnsemble: ofEnsembles !== undefined };
}

interface Unsupported {
  readonly from: ReadFrom;
  readonly keys: RegExp;
  /** The values that need the missing feature. Default: all. */
  readonly asksFor?: RegExp;
  /** The values that don't need it. */
  readonly inOrder?: RegExp;
  readonly why: string;
}

const TRUE = /^true$/i;
const FALSE = /^false$/i;
const ONE_THREAD = 'has no effect: one thread does all the work, and there are no queues between threads';

const REFUSED: readonly Unsupported[] = [
  { from: 'zoo.cfg', keys: /^electionAlg$/, inOrder: /^\+?0*3$/, why: 'only 3 is supported, as in Apache ZooKeeper' },
  {
    from: 'zoo.cfg',
    keys: /^metricsProvider\.className$/,
    inOrder:
      /^org\.apache\.zookeeper\.metrics\.(impl\.(Default|Null)MetricsProvider|prometheus\.PrometheusMetricsProvider)$/,
    why: 'a Java class can not be loaded; this server has the default provider and that of Prometheus',
  },
];

/** Settings for the peer ports, elections and replication. */
const OF_ENSEMBLES: readonly Unsupported[] = [
  { from: 'zoo.cfg', keys: /^syncEnabled$/, inOrder: TRUE, why: 'has no effect: observers always keep a log' },
  {
    from: 'zoo.cfg',
    keys: /^connectToLearnerMasterLimit$/,
    why: 'has no effect: a leader that can not be reached is given up after cnxTimeout at the latest',
  },
  { from: 'zoo.cfg', keys: /^oraclePath$/, why: 'has no effect: there are no oracles for two servers' },
  { from: 'zoo.cfg', keys: /^quorum\.cnxn\.threads\.size$/, why: ONE_THREAD },
  { from: 'property', keys: /^forward_learner_requests_to_commit_processor_disabled$/, why: ONE_THREAD },
  {
    from: 'plain property',
    keys: /^(leader|follower)\.nodelay$/,
    inOrder: TRUE,
    why: 'has no effect: the server batches its packets itself',
  },
  {
    from: 'property',
    keys: /^jute\.maxbuffer\.extrasize$/,
    why: 'has no effect: members accept twice jute.maxbuffer; raise that instead',
  },
  { from: 'property', keys: /^tcpKeepAlive$/, why: 'has no effect: connections to other servers always have it' },
  { from: 'property', keys: /^forceSnapshotSync$/, asksFor: TRUE, why: 'has no effect: a snapshot is sent if need be' },
  { from: 'property', keys: /^enableEagerACLCheck$/, asksFor: TRUE, why: 'has no effect: the leader checks ACLs' },
  {
    from: 'property',
    keys: /^quorumCnxnTimeoutMs$/,
    inOrder: /^-\d+$/,
    why: 'has no effect: it is always syncLimit ticks',
  },
  {
    from: 'property',
    keys: /^fastleader\./,
    why: 'has no effect: votes are sent again after 200 ms, then more rarely, every 5 s at least',
  },
  {
    from: 'property',
    keys: /^(observer|observerMaster|leader|learner|follower)\.|^leaderConnectDelayDuringRetryMs$/,
    why: 'has no effect: these intervals, threads and limits are fixed',
  },
];

const WITHOUT_EFFECT: readonly Unsupported[] = [
  {
    from: 'property',
    keys: /^emulate353TTLNodes$/,
    asksFor: TRUE,
    why: 'has no effect: the server does not start on data with TTL znodes of 3.5.3',
  },
  { from: 'zoo.cfg', keys: /^jvm\.pause\./, inOrder: FALSE, why: 'has no effect: there is no Java machine to pause' },
  {
    from: 'zoo.cfg',
    keys: /^metricsProvider\.(numWorkerThreads|maxQueueSize|workerShutdownTimeoutMs)$/,
    why: 'has no effect: there are no worker threads',
  },
  {
    from: 'property',
    keys: /^authProvider\./,
    inOrder: /\.(IP|X509|Digest|Ensemble)AuthenticationProvider$/,
    why: 'has no effect: a Java class can not be loaded; the schemes are world, auth, digest, ip, sasl, x509 and ensemble',
  },
  {
    from: 'property',
    keys: /^fips-mode$/,
    asksFor: TRUE,
    why: 'has no effect on TLS: this is no certified mode, and host names are still checked',
  },
  { from: 'property', keys: /^serverCnxnFactory$/, inOrder: /\.NettyServerCnxnFactory$/, why: ONE_THREAD },
  {
    from: 'property',
    keys: /^kerberos\.|^(jaasLoginRenew|kinit|requireKerberosConfig|server\.realm)$/,
    why: 'has no effect: the GSS provider renews tickets, and finds hosts and realms',
  },
  {
    from: 'property',
    keys: /^(commitProcessor|nio|netty)\.|^watch(Manager|erClean)/,
    why: ONE_THREAD,
  },
  {
    from: 'property',
    keys: /^(flushDelay|maxWriteQueuePollTime|maxBatchSize)$/,
    why: 'has no effect: what arrives during a sync goes into the next one, without a timer',
  },
  {
    from: 'property',
    keys: /^max(GetChildren)?ResponseCacheSize$/,
    why: 'has no effect: responses are written straight from the tree, without a cache',
  },
  {
    from: 'property',
    keys: /^audit\.impl\.class$/,
    inOrder: /^org\.apache\.zookeeper\.audit\.(Slf4j|Log4j)AuditLogger$/,
    why: 'has no effect: a Java class can not be loaded; audit events go to the run log',
  },
  { from: 'property', keys: /^pathStats\./, inOrder: FALSE, why: 'has no effect: there are no statistics of paths' },
  {
    from: 'property',
    keys: /^admin\.httpVersion$/,
    inOrder: /^11$/,
    why: 'has no effect: the AdminServer speaks HTTP 1.0 and 1.1',
  },
  {
    from: 'property',
    keys: /^IPAuthenticationProvider\.usexforwardedfor$/,
    asksFor: TRUE,
    why: 'has no effect: any caller could claim any address; behind a proxy, use digest',
  },
  {
    from: 'property',
    keys: /^closeSessionTxn\.enabled$/,
    inOrder: TRUE,
    why: 'has no effect: the end of a session always lists the znodes that it deletes',
  },
  {
    from: 'property',
    keys: /^request_throttle(_stall_time|r\.shutdownTimeout)$/,
    why: 'has no effect: a throttled request continues as soon as there is room',
  },
  {
    from: 'property',
    keys: /^(root|console|log|tracelog)\./,
    why: 'has no effect: the run log goes to the standard error output, and ZOO_LOG_LEVEL sets its level',
  },
  {
    from: 'property',
    keys: /^jmx\./,
    why: 'has no effect: there is no JMX; use the AdminServer, the word mntr, or Prometheus',
  },
  {
    from: 'property',
    keys: /^(messageTracker\.|bitHashCacheSize$|intBufferStartingSizeBytes$|maxInProcessingDeadWatchers$)/,
    why: 'has no effect: it tunes internals of Apache ZooKeeper',
  },
];
