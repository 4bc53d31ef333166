# Prometheus alerts for services that use curator-ts/prom-client. docs/operate/on-call.md has a section for each.
# Adjust the thresholds to your service. All participants of an election must have the same `job` label.
groups:
  - name: zookeeper-client
    rules:
      - alert: ZooKeeperElectionHasNoLeader
        expr: max by (job, path) (zookeeper_election_leading) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Nobody leads at {{ $labels.path }}"
      - alert: ZooKeeperLeadershipFlaps
        expr: sum by (job, path) (increase(zookeeper_ownership_changes_total{kind="leadership",event="lost"}[10m])) > 3
        labels:
          severity: warning
        annotations:
          summary: "The leadership at {{ $labels.path }} is lost again and again"
      - alert: ZooKeeperLockHeldTooLong
        expr: zookeeper_lock_held_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has held {{ $labels.path }} for more than 5 minutes"
      - alert: ZooKeeperLockWaitTooLong
        expr: max by (job, path) (zookeeper_lock_waiting_seconds) > 300
        labels:
          severity: warning
        annotations:
          summary: "A wait for {{ $labels.path }} has lasted more than 5 minutes"
      - alert: ZooKeeperLockTimesOut
        expr: sum by (job, path) (increase(zookeeper_acquire_duration_seconds_count{kind="lock",outcome="timeout"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Waits for {{ $labels.path }} keep timing out"
      - alert: ZooKeeperQueueGrows
        expr: max by (job, path) (zookeeper_queue_depth) > 100 and max by (job, path) (deriv(zookeeper_queue_depth[10m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The queue {{ $labels.path }} has grown for 15 minutes"
      - alert: ZooKeeperQueueItemsFail
        expr: sum by (job, path) (increase(zookeeper_queue_item_duration_seconds_count{outcome="failed"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Items of the queue {{ $labels.path }} keep failing"
      - alert: ZooKeeperQueueHasFailedJobs
        # Cancelled jobs count as failed, and stay. So only growth counts, and the alert ends by itself.
        expr: max by (job, path) (zookeeper_queue_jobs{state="failed"} - min_over_time(zookeeper_queue_jobs{state="failed"}[30m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The queue {{ $labels.path }} has new failed jobs"
      - alert: ZooKeeperClientDisconnected
        expr: zookeeper_client_disconnected > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no connection to ZooKeeper"
      - alert: ZooKeeperClientLostSession
        expr: increase(zookeeper_client_state_changes_total{state="LOST"}[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has lost a session"
