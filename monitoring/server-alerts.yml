# Prometheus alert rules for the server. docs/operate/on-call.md says what to do.
# Use one scrape job for each ensemble, with "zookeeper" in its name.
# The sizes and times are those of Apache ZooKeeper's monitoring guide: adjust them to your load.
groups:
  - name: zookeeper-server
    rules:
      - alert: ZooKeeperDown
        expr: up{job=~".*zookeeper.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Prometheus cannot scrape the server.
      - alert: ZooKeeperDataFolderGone
        # After any other such error, the process ends.
        expr: unrecoverable_error_count > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The server serves no more, and its memory may have the only copy. Don't restart it before a backup.
      - alert: ZooKeeperNoQuorum
        expr: max by (job, namespace) (quorum_size) unless max by (job, namespace) (leader_uptime)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The ensemble has no leader and serves no client.
      - alert: ZooKeeperFollowerMissing
        expr: synced_followers - synced_non_voting_followers < quorum_size - 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A voter does not follow this leader.
      - alert: ZooKeeperElection
        expr: increase(election_time_count[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The server took part in an election.
      - alert: ZooKeeperTreeDiffered
        # A member finds that before it serves, so its first sample may already count it.
        expr: digest_mismatches_count > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Since its start, the server has had another tree than its leader.
      - alert: ZooKeeperTooManyZnodes
        expr: znode_count > 1000000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The tree has more than a million znodes.
      - alert: ZooKeeperTooManyConnections
        expr: num_alive_connections > 50
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The server has more than 50 connections.
      - alert: ZooKeeperConnectionsRejected
        expr: increase(connection_rejected[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The server rejects connections at a limit.
      - alert: ZooKeeperTooMuchData
        expr: approximate_data_size > 1024 * 1024 * 1024
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The tree holds more than 1 GiB.
      - alert: ZooKeeperTooManyWatches
        expr: watch_count > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The server has more than 10,000 watches.
      - alert: ZooKeeperTooManyOpenFiles
        expr: open_file_descriptor_count > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The server has more than 300 open files and sockets.
      - alert: ZooKeeperSlowLog
        expr: rate(fsynctime_sum[2m]) > 100
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Syncing the transaction log takes more than 100 ms of each second.
      - alert: ZooKeeperSlowSnapshots
        expr: rate(snapshottime_sum[5m]) > 100
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Writing snapshots takes more than 100 ms of each second.
      - alert: ZooKeeperHighLatency
        expr: avg_latency > 100
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Requests take more than 100 ms on average.
      - alert: ZooKeeperHeapFull
        expr: nodejs_heap_size_used_bytes / nodejs_heap_size_limit_bytes > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The JavaScript heap is more than 80 % full.
      - alert: ZooKeeperMemoryNearLimit
        # A server needs 192 MiB plus twice its tree. The second part spares a small tree under a small limit.
        expr: (192 * 1024 * 1024 + 2 * tree_memory_bytes) / memory_limit_bytes > 0.9 and tree_memory_bytes / memory_limit_bytes > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The tree needs more than 90 % of the memory limit.
      - alert: ZooKeeperVolumeFilling
        expr: data_dir_free_bytes / data_dir_volume_bytes < 0.2 or data_log_dir_free_bytes / data_log_dir_volume_bytes < 0.2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Less than 20 % of a data volume is free.
      - alert: ZooKeeperBackupTooOld
        # For daily backups by "zkserver backup". A server on which that has never run has no such gauge.
        expr: time() - last_backup_timestamp_seconds > 26 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The server's newest checked backup is more than 26 hours old.
      - alert: ZooKeeperCertificateEndsSoon
        expr: min without (port) (certificate_expiry_timestamp_seconds) - time() < 21 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A certificate of the server ends within 21 days.
      - alert: ZooKeeperClientCertificateEndsSoon
        expr: client_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A client has connected with a certificate that ends within 14 days.
