# promtool test rules server-alerts.test.yml
# Each series is healthy for ten minutes, then it is not.
rule_files: [server-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="zookeeper"}', values: 1x9 0x9 }
    alert_rule_test:
      - { alertname: ZooKeeperDown, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperDown
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: critical }
            exp_annotations:
              summary: Prometheus cannot scrape the server.
  - interval: 1m
    input_series:
      - { series: 'quorum_size{job="zookeeper"}', values: 3x19 }
      - { series: 'leader_uptime{job="zookeeper"}', values: 0+60000x9 stale }
    alert_rule_test:
      - { alertname: ZooKeeperNoQuorum, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperNoQuorum
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: critical }
            exp_annotations:
              summary: The ensemble has no leader and serves no client.
  - interval: 1m
    input_series:
      - { series: 'quorum_size{job="zookeeper"}', values: 3x19 }
      - { series: 'synced_followers{job="zookeeper"}', values: 2x9 1x9 }
      - { series: 'synced_non_voting_followers{job="zookeeper"}', values: 0x19 }
    alert_rule_test:
      - { alertname: ZooKeeperFollowerMissing, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperFollowerMissing
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: A voter does not follow this leader.
  - interval: 1m
    input_series:
      - { series: 'election_time_count{job="zookeeper"}', values: 1x9 2+1x9 }
    alert_rule_test:
      - { alertname: ZooKeeperElection, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperElection
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The server took part in an election.
  - interval: 1m
    input_series:
      - { series: 'digest_mismatches_count{job="zookeeper"}', values: 0x9 1x9 }
    alert_rule_test:
      - { alertname: ZooKeeperTreeDiffered, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperTreeDiffered
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: Since its start, the server has had another tree than its leader.
  - interval: 1m
    input_series:
      - { series: 'znode_count{job="zookeeper"}', values: 1000000x9 1000001x9 }
    alert_rule_test:
      - { alertname: ZooKeeperTooManyZnodes, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperTooManyZnodes
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The tree has more than a million znodes.
  - interval: 1m
    input_series:
      - { series: 'num_alive_connections{job="zookeeper"}', values: 50x9 51x9 }
    alert_rule_test:
      - { alertname: ZooKeeperTooManyConnections, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperTooManyConnections
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The server has more than 50 connections.
  - interval: 1m
    input_series:
      - { series: 'connection_rejected{job="zookeeper"}', values: 0x9 1+1x9 }
    alert_rule_test:
      - { alertname: ZooKeeperConnectionsRejected, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperConnectionsRejected
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The server rejects connections at a limit.
  - interval: 1m
    input_series:
      - { series: 'approximate_data_size{job="zookeeper"}', values: 1073741824x9 1073741825x9 }
    alert_rule_test:
      - { alertname: ZooKeeperTooMuchData, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperTooMuchData
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The tree holds more than 1 GiB.
  - interval: 1m
    input_series:
      - { series: 'watch_count{job="zookeeper"}', values: 10000x9 10001x9 }
    alert_rule_test:
      - { alertname: ZooKeeperTooManyWatches, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperTooManyWatches
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The server has more than 10,000 watches.
  - interval: 1m
    input_series:
      - { series: 'open_file_descriptor_count{job="zookeeper"}', values: 300x9 301x9 }
    alert_rule_test:
      - { alertname: ZooKeeperTooManyOpenFiles, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperTooManyOpenFiles
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The server has more than 300 open files and sockets.
  - interval: 1m
    input_series:
      - { series: 'fsynctime_sum{job="zookeeper"}', values: 0+5000x9 52000+7000x9 }
    alert_rule_test:
      - { alertname: ZooKeeperSlowLog, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperSlowLog
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: Syncing the transaction log takes more than 100 ms of each second.
  - interval: 1m
    input_series:
      - { series: 'snapshottime_sum{job="zookeeper"}', values: 0+5000x9 52000+7000x9 }
    alert_rule_test:
      - { alertname: ZooKeeperSlowSnapshots, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperSlowSnapshots
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: Writing snapshots takes more than 100 ms of each second.
  - interval: 1m
    input_series:
      - { series: 'avg_latency{job="zookeeper"}', values: 100x9 101x9 }
    alert_rule_test:
      - { alertname: ZooKeeperHighLatency, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperHighLatency
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: Requests take more than 100 ms on average.
  - interval: 1m
    input_series:
      - { series: 'nodejs_heap_size_used_bytes{job="zookeeper"}', values: 80x9 81x9 }
      - { series: 'nodejs_heap_size_limit_bytes{job="zookeeper"}', values: 100x19 }
    alert_rule_test:
      - { alertname: ZooKeeperHeapFull, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperHeapFull
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The JavaScript heap is more than 80 % full.
  - interval: 1m
    input_series:
      - { series: 'tree_memory_bytes{job="zookeeper"}', values: 140000000x9 142000000x9 }
      - { series: 'memory_limit_bytes{job="zookeeper"}', values: 536870912x19 }
    alert_rule_test:
      - { alertname: ZooKeeperMemoryNearLimit, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperMemoryNearLimit
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The tree needs more than 90 % of the memory limit.
  - interval: 1m
    input_series:
      - { series: 'tree_memory_bytes{job="zookeeper"}', values: 1000x9 21000000x9 }
      - { series: 'memory_limit_bytes{job="zookeeper"}', values: 201326592x19 }
    alert_rule_test:
      - { alertname: ZooKeeperMemoryNearLimit, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperMemoryNearLimit
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The tree needs more than 90 % of the memory limit.
  - interval: 1m
    input_series:
      - { series: 'data_dir_free_bytes{job="zookeeper"}', values: 20x9 19x9 }
      - { series: 'data_dir_volume_bytes{job="zookeeper"}', values: 100x19 }
      - { series: 'data_log_dir_free_bytes{job="zookeeper"}', values: 50x19 }
      - { series: 'data_log_dir_volume_bytes{job="zookeeper"}', values: 100x19 }
    alert_rule_test:
      - { alertname: ZooKeeperVolumeFilling, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperVolumeFilling
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: Less than 20 % of a data volume is free.
  - interval: 1m
    input_series:
      - { series: 'data_dir_free_bytes{job="zookeeper"}', values: 50x19 }
      - { series: 'data_dir_volume_bytes{job="zookeeper"}', values: 100x19 }
      - { series: 'data_log_dir_free_bytes{job="zookeeper"}', values: 20x9 19x9 }
      - { series: 'data_log_dir_volume_bytes{job="zookeeper"}', values: 100x19 }
    alert_rule_test:
      - { alertname: ZooKeeperVolumeFilling, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperVolumeFilling
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: Less than 20 % of a data volume is free.
  # Both certificates reach their limit after ten minutes, and are renewed after twenty.
  - interval: 1m
    input_series:
      - { series: 'certificate_expiry_timestamp_seconds{job="zookeeper",port="client"}', values: 31536000x29 }
      - { series: 'certificate_expiry_timestamp_seconds{job="zookeeper",port="quorum"}', values: 1815000x19 31536000x9 }
      - {
          series: 'client_certificate_expiry_timestamp_seconds{job="zookeeper",subject="CN=app"}',
          values: 1210200x19 31536000x9,
        }
    alert_rule_test:
      - { alertname: ZooKeeperCertificateEndsSoon, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperCertificateEndsSoon
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: A certificate of the server ends within 21 days.
      - { alertname: ZooKeeperCertificateEndsSoon, eval_time: 21m, exp_alerts: [] }
      - { alertname: ZooKeeperClientCertificateEndsSoon, eval_time: 9m, exp_alerts: [] }
      - alertname: ZooKeeperClientCertificateEndsSoon
        eval_time: 19m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning, subject: CN=app }
            exp_annotations:
              summary: A client has connected with a certificate that ends within 14 days.
      - { alertname: ZooKeeperClientCertificateEndsSoon, eval_time: 21m, exp_alerts: [] }
  # A backup is saved at the start, the next one fails, and the one after that succeeds.
  - interval: 5m
    input_series:
      - { series: 'last_backup_timestamp_seconds{job="zookeeper"}', values: 0x575 172800x12 }
    alert_rule_test:
      - { alertname: ZooKeeperBackupTooOld, eval_time: 25h, exp_alerts: [] }
      - alertname: ZooKeeperBackupTooOld
        eval_time: 27h
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: warning }
            exp_annotations:
              summary: The server's newest checked backup is more than 26 hours old.
      - { alertname: ZooKeeperBackupTooOld, eval_time: 48h30m, exp_alerts: [] }
  - interval: 1m
    input_series:
      - { series: 'unrecoverable_error_count{job="zookeeper"}', values: 0x4 1x5 }
    alert_rule_test:
      - { alertname: ZooKeeperDataFolderGone, eval_time: 4m, exp_alerts: [] }
      - alertname: ZooKeeperDataFolderGone
        eval_time: 7m
        exp_alerts:
          - exp_labels: { job: zookeeper, severity: critical }
            exp_annotations:
              summary: The server serves no more, and its memory may have the only copy. Don't restart it before a backup.
