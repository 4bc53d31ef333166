# promtool test rules monitoring/client-alerts.test.yml
# Each test has one series that fires the alert, and one that must not.
rule_files:
  - client-alerts.yml
tests:
  - interval: 1m
    input_series:
      - series: 'zookeeper_election_leading{job="shop",instance="a",path="/bad"}'
        values: "0+0x30"
      - series: 'zookeeper_election_leading{job="shop",instance="a",path="/good"}'
        values: "0+0x30"
      - series: 'zookeeper_election_leading{job="shop",instance="b",path="/good"}'
        values: "1+0x30"
    alert_rule_test:
      - alertname: ZooKeeperElectionHasNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, path: /bad }
            exp_annotations: { summary: Nobody leads at /bad }
  - interval: 1m
    input_series:
      - series: 'zookeeper_ownership_changes_total{job="shop",instance="a",path="/bad",kind="leadership",event="lost"}'
        values: "0+1x30"
      - series: 'zookeeper_ownership_changes_total{job="shop",instance="a",path="/good",kind="leadership",event="lost"}'
        values: "0+0x25 1+0x4"
    alert_rule_test:
      - alertname: ZooKeeperLeadershipFlaps
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, path: /bad }
            exp_annotations: { summary: The leadership at /bad is lost again and again }
  - interval: 1m
    input_series:
      - series: 'zookeeper_lock_held_seconds{job="shop",instance="a",path="/bad"}'
        values: "0+60x30"
      - series: 'zookeeper_lock_held_seconds{job="shop",instance="a",path="/good"}'
        values: "299+0x30"
    alert_rule_test:
      - alertname: ZooKeeperLockHeldTooLong
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, instance: a, path: /bad }
            exp_annotations: { summary: a has held /bad for more than 5 minutes }
  - interval: 1m
    input_series:
      - series: 'zookeeper_lock_waiting_seconds{job="shop",instance="a",path="/bad"}'
        values: "0+60x30"
      - series: 'zookeeper_lock_waiting_seconds{job="shop",instance="a",path="/good"}'
        values: "299+0x30"
    alert_rule_test:
      - alertname: ZooKeeperLockWaitTooLong
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, path: /bad }
            exp_annotations: { summary: A wait for /bad has lasted more than 5 minutes }
  - interval: 1m
    input_series:
      - series: 'zookeeper_acquire_duration_seconds_count{job="shop",instance="a",path="/bad",kind="lock",outcome="timeout"}'
        values: "0+1x30"
      - series: 'zookeeper_acquire_duration_seconds_count{job="shop",instance="a",path="/good",kind="lock",outcome="timeout"}'
        values: "0+0x27 1+0x2"
    alert_rule_test:
      - alertname: ZooKeeperLockTimesOut
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, path: /bad }
            exp_annotations: { summary: Waits for /bad keep timing out }
  - interval: 1m
    input_series:
      - series: 'zookeeper_queue_depth{job="shop",instance="a",path="/bad"}'
        values: "0+50x30"
      - series: 'zookeeper_queue_depth{job="shop",instance="a",path="/good"}'
        values: "5000-50x30"
    alert_rule_test:
      - alertname: ZooKeeperQueueGrows
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, path: /bad }
            exp_annotations: { summary: The queue /bad has grown for 15 minutes }
  - interval: 1m
    input_series:
      - series: 'zookeeper_queue_item_duration_seconds_count{job="shop",instance="a",path="/bad",outcome="failed"}'
        values: "0+2x30"
      - series: 'zookeeper_queue_item_duration_seconds_count{job="shop",instance="a",path="/good",outcome="failed"}'
        values: "0+0x27 1+0x2"
    alert_rule_test:
      - alertname: ZooKeeperQueueItemsFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, path: /bad }
            exp_annotations: { summary: Items of the queue /bad keep failing }
  - interval: 1m
    input_series:
      - series: 'zookeeper_queue_jobs{job="shop",instance="a",path="/bad",state="failed"}'
        values: "0+0x19 1+0x20"
      - series: 'zookeeper_queue_jobs{job="shop",instance="a",path="/good",state="failed"}'
        values: "3+0x30 0+0x5 1+0x3"
      - series: 'zookeeper_queue_jobs{job="shop",instance="a",path="/cancelled-once",state="failed"}'
        values: "0+0x4 1+0x35"
      - series: 'zookeeper_queue_jobs{job="shop",instance="restarted",path="/cancelled-once",state="failed"}'
        values: "_x25 1+0x15"
      - series: 'zookeeper_queue_jobs{job="shop",instance="a",path="/again",state="failed"}'
        values: "9+0x19 2+0x9 3+0x10"
      - series: 'zookeeper_queue_jobs{job="shop",instance="a",path="/good",state="dependent"}'
        values: "50+1x40"
    alert_rule_test:
      - alertname: ZooKeeperQueueHasFailedJobs
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, path: /bad }
            exp_annotations: { summary: The queue /bad has new failed jobs }
          - exp_labels: { severity: warning, job: shop, path: /again }
            exp_annotations: { summary: The queue /again has new failed jobs }
  - interval: 1m
    input_series:
      - series: 'zookeeper_client_disconnected{job="shop",instance="a"}'
        values: "1+0x30"
      - series: 'zookeeper_client_disconnected{job="shop",instance="b"}'
        values: "0+0x29 1"
    alert_rule_test:
      - alertname: ZooKeeperClientDisconnected
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, instance: a }
            exp_annotations: { summary: a has no connection to ZooKeeper }
  - interval: 1m
    input_series:
      - series: 'zookeeper_client_state_changes_total{job="shop",instance="a",state="LOST"}'
        values: "0+0x25 1+0x4"
      - series: 'zookeeper_client_state_changes_total{job="shop",instance="b",state="LOST"}'
        values: "0 1+0x29"
    alert_rule_test:
      - alertname: ZooKeeperClientLostSession
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: shop, instance: a, state: LOST }
            exp_annotations: { summary: a has lost a session }
