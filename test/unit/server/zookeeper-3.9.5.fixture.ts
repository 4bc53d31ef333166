/**
 * The server settings, commands and tools of Apache ZooKeeper, as named in the source of tag `release-3.9.5`. Left out
 * are the settings of its client, and those for its own tests (`test.*`, `testingonly.*` and the controller).
 */

const words = (text: string): string[] => text.match(/\S+/g) ?? [];

/** Settings with a value other than the default. `-D` marks a Java property that zoo.cfg can't set. */
const given = (context: string, settings: string) => words(settings).map((line) => ({ line, context: words(context) }));

const stores = (family: string) => `${family}.keyStore.location=/k ${family}.trustStore.location=/t`;
const CLIENT_TLS = `secureClientPort=1 ${stores('ssl')}`;
const QUORUM_TLS = `sslQuorum=true ${stores('ssl.quorum')}`;
const PROMETHEUS = 'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider';
const PASSWORDS = '-Djava.security.auth.login.config=passwords';
const KERBEROS = '-Djava.security.auth.login.config=kerberos';
const QUORUM_SASL = 'quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true';
const ALONE = 'dynamicConfigFile=alone';

const OF_TLS = `
  keyStore.location=/x keyStore.password=x keyStore.passwordPath=/x keyStore.type=PEM trustStore.location=/x
  trustStore.password=x trustStore.passwordPath=/x trustStore.type=PEM protocol=TLSv1.2 enabledProtocols=TLSv1.3
  ciphersuites=TLS_AES_128_GCM_SHA256 clientAuth=want hostnameVerification=false clientHostnameVerification=true
  handshakeDetectionTimeoutMillis=7 allowReverseDnsLookup=true context.supplier.class=X crl=true ocsp=true`;

/** `context` has the other settings that one needs for an effect. */
export const SETTINGS = [
  ...given(
    '',
    `
    tickTime=7 dataDir=/x dataLogDir=/x clientPort=7 clientPortAddress=x clientPortListenBacklog=7 maxClientCnxns=7
    minSessionTimeout=7 maxSessionTimeout=70000 initLimit=7 syncLimit=7 connectToLearnerMasterLimit=7 electionAlg=1
    server.3=c:1:2 group.1=1:2 peerType=observer ${ALONE} reconfigEnabled=true quorumListenOnAllIPs=true oraclePath=/x
    localSessionsEnabled=true localSessionsUpgradingEnabled=true syncEnabled=false observerMasterPort=7
    autopurge.snapRetainCount=7 autopurge.purgeInterval=7 quorum.cnxn.threads.size=7 ${PROMETHEUS} ${PASSWORDS}
    multiAddress.enabled=true multiAddress.reachabilityCheckEnabled=false multiAddress.reachabilityCheckTimeoutMs=7
    jvm.pause.monitor=true jvm.pause.info-threshold.ms=7 jvm.pause.warn-threshold.ms=7 jvm.pause.sleep.time.ms=7

    -Djute.maxbuffer=7000 -Dreadonlymode.enabled=true -Dleader.nodelay=false -Dfollower.nodelay=false
    -Dznode.container.checkIntervalMs=7 -Dznode.container.maxPerMinute=7 -Dznode.container.maxNeverUsedIntervalMs=7

    admin.enableServer=false admin.serverAddress=x admin.serverPort=7 admin.commandURL=/x admin.idleTimeout=7
    admin.httpVersion=10 admin.snapshot.enabled=true admin.restore.enabled=true admin.rateLimiterIntervalInMS=7
    4lw.commands.whitelist=ruok audit.enable=true audit.impl.class=X jmx.log4j.disable=true jmx.log4j.mbean=x
    messageTracker.BufferSize=7 messageTracker.Enabled=true pathStats.delay=7 pathStats.enabled=true
    pathStats.initialDelay=7 pathStats.maxDepth=7 pathStats.sampleRate=1 pathStats.slotCapacity=7
    pathStats.slotDuration=7 pathStats.topPathMax=7

    authProvider.1=X DigestAuthenticationProvider.digestAlg=SHA-256 DigestAuthenticationProvider.enabled=false
    DigestAuthenticationProvider.superDigest=super:x IPAuthenticationProvider.usexforwardedfor=true ensembleAuthName=x
    skipACL=yes enableEagerACLCheck=true enforceQuota=true fips-mode=true letAnySaslUserDoX=x requireKerberosConfig=true
    kerberos.minReLoginTimeMs=7 kerberos.canonicalizeHostNames=true kinit=/x -Dzookeeper.server.realm=X

    connection_throttle_tokens=7 connection_throttle_fill_time=7 connection_throttle_fill_count=7
    connection_throttle_freeze_time=7 connection_throttle_drop_increase=1 connection_throttle_drop_decrease=1
    connection_throttle_decrease_ratio=1 connection_throttle_weight_enabled=true maxCnxns=7 clientTcpKeepAlive=true
    globalOutstandingLimit=7 largeRequestMaxBytes=7 largeRequestThreshold=7 throttled_op_wait_time=7
    request_throttle_max_requests=7 request_throttle_drop_stale=false request_throttle_stall_time=7
    request_throttler.shutdownTimeout=7 request_stale_connection_check=false request_stale_latency_check=true
    serverCnxnFactory=X nio.directBufferBytes=7 nio.numSelectorThreads=7 nio.numWorkerThreads=7
    nio.sessionlessCnxnTimeout=7 nio.shutdownTimeout=7 netty.advancedFlowControl.enabled=true
    netty.server.earlyDropSecureConnectionHandshakes=true netty.server.outstandingHandshake.limit=7
    commitProcessor.maxCommitBatchSize=7 commitProcessor.maxReadBatchSize=7 commitProcessor.numWorkerThreads=7
    commitProcessor.shutdownTimeout=7 maxResponseCacheSize=7 maxGetChildrenResponseCacheSize=7 bitHashCacheSize=7
    intBufferStartingSizeBytes=70 watchManagerName=X maxInProcessingDeadWatchers=7 watcherCleanIntervalInSeconds=7
    watcherCleanThreadsNum=7 watcherCleanThreshold=7 jute.maxbuffer.extrasize=7000

    preAllocSize=7 fsync.warningthresholdms=7 forceSync=no txnLogSizeLimitInKb=7 datadir.autocreate=false
    db.autocreate=false snapshot.trust.empty=true snapshot.compression.method=gz snapCount=7 snapSizeLimitInKb=7
    commitLogCount=7 snapshotSizeFactor=7 closeSessionTxn.enabled=false digest.enabled=false flushDelay=7 maxBatchSize=7
    maxWriteQueuePollTime=7 serializeLastProcessedZxid.enabled=false emulate353TTLNodes=true extendedTypesEnabled=true

    fastleader.minNotificationInterval=7 fastleader.maxNotificationInterval=7 cnxTimeout=7 electionPortBindRetry=7
    tcpKeepAlive=true quorumCnxnTimeoutMs=7 leaderServes=no leader.ackLoggingFrequency=7 leader.maxTimeToWaitForEpoch=7
    leader.closeSocketAsync=true leader.maxConcurrentDiffSyncs=7 leader.maxConcurrentSnapSyncs=7 forceSnapshotSync=true
    leaderConnectDelayDuringRetryMs=7 learner.asyncSending=true learner.closeSocketAsync=true observer.syncEnabled=false
    observer.election.DelayMs=7 observer.reconnectDelayMs=7 observerMaster.sizeLimit=7
    follower.skipLearnerRequestToNextProcessor=true forward_learner_requests_to_commit_processor_disabled=true`,
  ),
  ...given('group.1=1:2', 'weight.1=7'),
  ...given(ALONE, 'standaloneEnabled=false'),
  ...given(
    'connection_throttle_weight_enabled=true',
    `connection_throttle_global_session_weight=7 connection_throttle_local_session_weight=7
    connection_throttle_renew_session_weight=7`,
  ),
  ...given(
    PROMETHEUS,
    `metricsProvider.httpHost=x metricsProvider.httpPort=7 metricsProvider.exportJvmInfo=false
    metricsProvider.numWorkerThreads=7 metricsProvider.maxQueueSize=7 metricsProvider.workerShutdownTimeoutMs=7`,
  ),
  ...given(
    CLIENT_TLS,
    `${OF_TLS.replace(/\S+/g, 'ssl.$&')} ssl.authProvider=x ssl.sslProvider=JDK secureClientPort=7
    secureClientPortAddress=x client.portUnification=true client.certReload=true X509AuthenticationProvider.superUser=x`,
  ),
  ...given(
    QUORUM_TLS,
    `${OF_TLS.replace(/\S+/g, 'ssl.quorum.$&')} portUnification=true sslQuorumReloadCertFiles=true
    admin.forceHttps=true admin.portUnification=true`,
  ),
  ...given(stores('ssl.quorum'), 'sslQuorum=true'),
  ...given(`${QUORUM_TLS} admin.forceHttps=true`, 'admin.needClientAuth=true'),
  ...given('enforce.auth.schemes=ip', 'enforce.auth.enabled=true'),
  ...given('enforce.auth.schemes=ip enforce.auth.enabled=true', 'enforce.auth.schemes=digest'),
  ...given(
    PASSWORDS,
    `sessionRequireClientSASLAuth=true allowSaslFailedClients=true superUser=x sasl.serverconfig=Other
    SASLAuthenticationProvider.superPassword=x quorum.auth.enableSasl=true`,
  ),
  ...given(`${PASSWORDS} quorum.auth.enableSasl=true`, 'quorum.auth.learnerRequireSasl=true'),
  ...given(
    `${PASSWORDS} ${QUORUM_SASL}`,
    'quorum.auth.serverRequireSasl=true quorum.auth.learner.saslLoginContext=Other quorum.auth.server.saslLoginContext=Other',
  ),
  ...given(
    `${KERBEROS} ${QUORUM_SASL}`,
    `kerberos.removeHostFromPrincipal=true kerberos.removeRealmFromPrincipal=true security.auth_to_local=RULE:x
    quorum.auth.kerberos.servicePrincipal=x/_HOST`,
  ),
];

export const FOUR_LETTER_WORDS = words(
  'conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs',
);

/** The names of each command, the primary one first. */
export const ADMIN_COMMANDS = words(`
  configuration,conf,config connection_stat_reset,crst connections,cons dirs dump environment,env,envi get_trace_mask,gtmk
  hash initial_configuration,icfg is_read_only,isro last_snapshot,lsnp leader,lead monitor,mntr
  observer_connection_stat_reset,orst observers,obsr restore,rest ruok server_stats,srvr set_trace_mask,stmk snapshot,snap
  stat_reset,srst stats,stat system_properties,sysp voting_view watch_summary,wchs watches,wchc watches_by_path,wchp zabstate
`).map((names) => names.split(','));

export const SHELL_COMMANDS = words(`
  addauth addWatch close config connect create delete deleteall delquota get getAcl getAllChildrenNumber getEphemerals
  history listquota ls printwatches quit reconfig redo removewatches set setAcl setquota stat sync version whoami`);

export const SERVER_COMMANDS = words('start start-foreground stop restart status print-cmd version');

/** The scripts in `bin`, except `zkEnv.sh`, which the others include. */
export const TOOLS = words(`
  zkCleanup.sh zkCli.sh zkServer-initialize.sh zkServer.sh zkSnapShotToolkit.sh zkSnapshotComparer.sh
  zkSnapshotRecursiveSummaryToolkit.sh zkTxnLogToolkit.sh`);
