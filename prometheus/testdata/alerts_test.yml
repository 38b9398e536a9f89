# promtool test rules: what alerts, and what does not.
rule_files: [../alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m # all is well in a cluster of three, one instant was passed over by an edit
    input_series:
      - {series: 'up{job="chronos", instance="a"}', values: '1x30'}
      - {series: 'chronos_jobs_overdue{instance="a"}', values: '0x30'}
      - {series: 'chronos_ready{instance="a"}', values: '1x30'}
      - {series: 'chronos_leading{instance="a"}', values: '1x30'}
      - {series: 'chronos_leading{instance="b"}', values: '0x30'}
      - {series: 'chronos_term{instance="a"}', values: '7x30'}
      - {series: 'chronos_job_failures_in_a_row{instance="a", job_id="x"}', values: '0 1 2 0x30'}
      - {series: 'chronos_attempt_lateness_seconds_bucket{instance="a", handler="h", le="10"}', values: '0+60x30'}
      - {series: 'chronos_attempt_lateness_seconds_count{instance="a", handler="h"}', values: '0+60x30'}
      - {series: 'chronos_executions_total{instance="a", status="missed", reason="edit"}', values: '0x5 1x25'}
      - {series: 'chronos_executions_total{instance="a", status="missed", reason="catch_up"}', values: '0x30'}
      - {series: 'chronos_disk_free_bytes{instance="a"}', values: '50x30'}
      - {series: 'chronos_disk_size_bytes{instance="a"}', values: '100x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ChronosDown}
      - {eval_time: 20m, alertname: ChronosJobOverdue}
      - {eval_time: 20m, alertname: ChronosNoLeader}
      - {eval_time: 20m, alertname: ChronosElections}
      - {eval_time: 20m, alertname: ChronosJobFailing}
      - {eval_time: 20m, alertname: ChronosLate}
      - {eval_time: 20m, alertname: ChronosMissed}
      - {eval_time: 20m, alertname: ChronosDiskFull}
  - interval: 1m
    input_series:
      - {series: 'chronos_jobs_overdue{instance="a"}', values: '0x4 1x30'}
      - {series: 'chronos_jobs_overdue{instance="b"}', values: '0x5 1x30'}
      - {series: 'chronos_leading{instance="a"}', values: '1x3 0x30'}
      - {series: 'chronos_leading{instance="b"}', values: '0x30'}
      - {series: 'chronos_job_failures_in_a_row{instance="a", job_id="x"}', values: '0 1 2 3x30'}
      - {series: 'chronos_job_failures_in_a_row{instance="b", job_id="x"}', values: '0 1 2 3x30'}
      - {series: 'chronos_attempt_lateness_seconds_bucket{instance="a", handler="h", le="10"}', values: '0+57x30'}
      - {series: 'chronos_attempt_lateness_seconds_count{instance="a", handler="h"}', values: '0+60x30'}
      - {series: 'chronos_disk_free_bytes{instance="a"}', values: '4x30'}
      - {series: 'chronos_disk_size_bytes{instance="a"}', values: '100x30'}
      - {series: 'chronos_executions_total{instance="a", status="missed", reason="deadline"}', values: '0x5 15x30'}
    alert_rule_test:
      - eval_time: 8m
        alertname: ChronosJobOverdue
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-job-has-failed", summary: "1 jobs have not succeeded in time: chronos jobs --overdue"}
      - eval_time: 8m
        alertname: ChronosNoLeader
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum", summary: "nobody leads: nothing can be committed"}
      - eval_time: 8m
        alertname: ChronosJobFailing
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-job-has-failed", summary: "a job has failed 3 times in a row: chronos jobs --failing"}
      - eval_time: 25m
        alertname: ChronosLate
        exp_alerts:
          - exp_labels: {severity: ticket, kind: h, handler: h}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late", summary: "5% of first attempts of kind h begin more than 10 s late"}
      - eval_time: 20m
        alertname: ChronosMissed
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backfill-missed-runs", summary: "about 15 instants were missed"}
      - eval_time: 8m
        alertname: ChronosDiskFull
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk", summary: "the disk of a is full, or nearly"}
  - interval: 1m # Prometheus 3 writes whole numbers of le with a fraction
    input_series:
      - {series: 'chronos_attempt_lateness_seconds_bucket{instance="a", handler="h", le="10.0"}', values: '0+57x30'}
      - {series: 'chronos_attempt_lateness_seconds_count{instance="a", handler="h"}', values: '0+60x30'}
    alert_rule_test:
      - eval_time: 25m
        alertname: ChronosLate
        exp_alerts:
          - exp_labels: {severity: ticket, kind: h, handler: h}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late", summary: "5% of first attempts of kind h begin more than 10 s late"}
  - interval: 1m # no target has the metrics of Chronos
    input_series:
      - {series: 'up{job="billing", instance="a"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 6m
        alertname: ChronosDown
        exp_alerts:
          - exp_labels: {severity: page, job: chronos}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready", summary: "the metrics of a node are missing"}
  - interval: 1m
    input_series:
      - {series: 'up{job="chronos", instance="a"}', values: '0x30'}
    alert_rule_test:
      - eval_time: 6m
        alertname: ChronosDown
        exp_alerts:
          - exp_labels: {severity: page, job: chronos, instance: a}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready", summary: "a is not scraped"}
  - interval: 1m # a deployment restores in minute 5 and loses nothing; a crash in minute 15 does; a deployment follows in minute 90
    input_series:
      - {series: 'chronos_restore_timestamp_seconds{instance="a"}', values: '_x5 300x9 900x74 5400x10'}
      - {series: 'chronos_restore_backup_timestamp_seconds{instance="a"}', values: '_x5 290x9 600x74 5390x10'}
      - {series: 'chronos_restore_complete{instance="a"}', values: '_x5 1x9 0x74 1x10'}
      - {series: 'chronos_restore_executions{instance="a",status="missed"}', values: '_x5 0x9 7x74 1x10'}
      - {series: 'chronos_restore_executions{instance="a",status="lost"}', values: '_x5 0x95'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ChronosRestored}
      - {eval_time: 10m, alertname: ChronosRestoreLeftOut}
      - eval_time: 70m
        alertname: ChronosRestored
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore", summary: "a backup was restored that was 5m 0s old; calls may be lost (Status().Restored.RepeatFrom)"}
      - eval_time: 70m
        alertname: ChronosRestoreLeftOut
        exp_alerts:
          - exp_labels: {severity: ticket, status: missed}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore", summary: "a restore has recorded 7 executions as missed(restore); see chronos runs --status missed"}
      - {eval_time: 76m, alertname: ChronosRestored}
      - {eval_time: 76m, alertname: ChronosRestoreLeftOut}
      - {eval_time: 95m, alertname: ChronosRestored}
      - eval_time: 95m
        alertname: ChronosRestoreLeftOut
        exp_alerts:
          - exp_labels: {severity: ticket, status: missed}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore", summary: "a restore has recorded 1 executions as missed(restore); see chronos runs --status missed"}
  - interval: 1m # an old backup is fine until something changes
    input_series:
      - {series: 'chronos_backup_age_seconds{instance="a"}', values: '3600+60x30'}
      - {series: 'chronos_backup_overdue{instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ChronosBackupOverdue}
      - eval_time: 20m
        alertname: ChronosBackupOverdue
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backups-fail", summary: "changes have no backup; the newest is 1h 20m 0s old"}
  - interval: 1m # the store has never worked
    input_series:
      - {series: 'chronos_backup_overdue{instance="a"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: ChronosBackupOverdue
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backups-fail", summary: "changes have no backup; none is known"}
  - interval: 1m # a node joins, and the scrape of the leader fails
    input_series:
      - {series: 'chronos_term{instance="a"}', values: '57x20 stale'}
      - {series: 'chronos_term{instance="b"}', values: '_x18 0 57x10'}
      - {series: 'chronos_leading{instance="a"}', values: '1x20 stale'}
      - {series: 'chronos_leading{instance="b"}', values: '_x18 0x11'}
      - {series: 'chronos_leader_known{instance="b"}', values: '_x18 0 1x10'}
    alert_rule_test:
      - {eval_time: 25m, alertname: ChronosElections}
      - {eval_time: 25m, alertname: ChronosNoLeader}
  - interval: 1m # each process fails, and the next has another name
    input_series:
      - {series: 'up{job="chronos", instance="a"}', values: '0x2 stale'}
      - {series: 'up{job="chronos", instance="b"}', values: '_x3 0x2 stale'}
      - {series: 'up{job="chronos", instance="c"}', values: '_x6 0x2'}
    alert_rule_test:
      - eval_time: 7m
        alertname: ChronosDown
        exp_alerts:
          - exp_labels: {severity: page, job: chronos}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready", summary: "no instance is scraped"}
  - interval: 1m # the last scrape of a process shows it stopping, and another takes over
    input_series:
      - {series: 'up{job="chronos", instance="a"}', values: '1x2 stale'}
      - {series: 'chronos_ready{job="chronos", instance="a"}', values: '1 1 0 stale'}
      - {series: 'chronos_queue_length{job="chronos", instance="a", waiting="nobody"}', values: '0 0 9 stale'}
      - {series: 'chronos_queue_length{job="chronos", instance="b", waiting="nobody"}', values: '_x3 0x5'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChronosNotReady}
      - {eval_time: 7m, alertname: ChronosNobody}
  - interval: 1m # an outage of 20 minutes: the first sample has all that was missed, and the alert ends 15 minutes later
    input_series:
      - {series: 'chronos_executions_total{instance="a", status="missed", reason="catch_up"}', values: '0 0 stale _x19 19x20'}
    alert_rule_test:
      - eval_time: 22m
        alertname: ChronosMissed
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backfill-missed-runs", summary: "about 19 instants were missed"}
      - {eval_time: 38m, alertname: ChronosMissed}
  - interval: 1m # the process after the outage has another name
    input_series:
      - {series: 'chronos_executions_total{instance="a", status="missed", reason="catch_up"}', values: '0 stale'}
      - {series: 'chronos_executions_total{instance="b", status="missed", reason="catch_up"}', values: '_x3 2x2'}
    alert_rule_test:
      - eval_time: 3m
        alertname: ChronosMissed
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backfill-missed-runs", summary: "about 2 instants were missed"}
  - interval: 1m # items fail and are redriven; then others fail, which no kind shows yet
    input_series:
      - {series: 'chronos_kind_unrepaired_failures{instance="a", kind="mail"}', values: '0 60 60 0x5'}
      - {series: 'chronos_unrepaired_failures{instance="a"}', values: '0 60 60 0 0 2x3'}
    alert_rule_test:
      - eval_time: 2m
        alertname: ChronosItemsFailed
        exp_alerts:
          - exp_labels: {severity: ticket, kind: mail}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items", summary: "60 executions of kind mail have failed, and were not redriven"}
      - {eval_time: 3m, alertname: ChronosItemsFailed}
      - eval_time: 5m
        alertname: ChronosItemsFailed
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items", summary: "2 executions have failed, and were not redriven"}
  - interval: 1m # a mail outage: each rule has one alert, for the kind. The total of overdue jobs is a scrape ahead
    input_series:
      - {series: 'chronos_job_failures_in_a_row{instance="a", job_id="digest-1"}', values: '0 0 3x9'}
      - {series: 'chronos_job_failures_in_a_row{instance="a", job_id="digest-2"}', values: '0 0 3x9'}
      - {series: 'chronos_job_unrepaired_failures{instance="a", job_id="digest-1"}', values: '0 0 3x9'}
      - {series: 'chronos_job_unrepaired_failures{instance="a", job_id="digest-2"}', values: '0 0 3x9'}
      - {series: 'chronos_unrepaired_failures{instance="a"}', values: '0 0 1476x9'}
      - {series: 'chronos_jobs_overdue{instance="a"}', values: '0 0 492x9'}
      - {series: 'chronos_kind_failures_in_a_row{instance="a", kind="mail"}', values: '0 0 3x9'}
      - {series: 'chronos_kind_failures_in_a_row{instance="b", kind="mail"}', values: '0 0 3x9'}
      - {series: 'chronos_kind_unrepaired_failures{instance="a", kind="mail"}', values: '0 0 1476x9'}
      - {series: 'chronos_kind_unrepaired_failures{instance="b", kind="mail"}', values: '0 0 1476x9'}
      - {series: 'chronos_kind_overdue_jobs{instance="a", kind="mail"}', values: '0 0 0 492x8'}
      - {series: 'chronos_kind_overdue_jobs{instance="b", kind="mail"}', values: '0 0 0 492x8'}
      - {series: 'chronos_kind_unrepaired_failures{instance="a", kind="report"}', values: '0x11'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ChronosJobOverdue}
      - eval_time: 9m
        alertname: ChronosJobOverdue
        exp_alerts:
          - exp_labels: {severity: page, kind: mail}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-job-has-failed", summary: "492 jobs of kind mail have not succeeded in time: chronos jobs --overdue"}
      - eval_time: 9m
        alertname: ChronosJobFailing
        exp_alerts:
          - exp_labels: {severity: ticket, kind: mail}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-job-has-failed", summary: "a job of kind mail has failed 3 times in a row: chronos jobs --failing"}
      - eval_time: 9m
        alertname: ChronosItemsFailed
        exp_alerts:
          - exp_labels: {severity: ticket, kind: mail}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items", summary: "1476 executions of kind mail have failed, and were not redriven"}
  - interval: 1m # a poisoned item blocks a group, a failure has paused another, and a person a third
    input_series:
      - {series: 'chronos_kind_backlog_age_seconds{instance="a", kind="book", waiting="overlap"}', values: '0+60x70'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="overlap"}', values: '0+60x70'}
      - {series: 'chronos_kind_backlog_age_seconds{instance="a", kind="bill", waiting="failure"}', values: '0+60x70'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="failure"}', values: '0+60x70'}
      - {series: 'chronos_kind_backlog_age_seconds{instance="a", kind="mail", waiting="paused"}', values: '0+60x70'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="paused"}', values: '0+60x70'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ChronosQueueOld}
      - eval_time: 11m
        alertname: ChronosQueueOld
        exp_alerts:
          - exp_labels: {severity: ticket, kind: book, waiting: overlap}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck", summary: "work of kind book has waited for 11m 0s behind another execution: chronos status"}
          - exp_labels: {severity: ticket, kind: bill, waiting: failure}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck", summary: "work of kind bill has waited for 11m 0s in a pause that a failure has caused: chronos status"}
      - {eval_time: 60m, alertname: ChronosPauseHolds}
      - eval_time: 61m
        alertname: ChronosPauseHolds
        exp_alerts:
          - exp_labels: {severity: info, kind: mail}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#pause-a-job-or-a-customer", summary: "somebody has paused work of kind mail, and the oldest has waited for 1h 1m 0s"}
  - interval: 1m # while kinds are being counted, they have no series for capacity and keys
    input_series:
      - {series: 'chronos_kind_backlog_age_seconds{instance="a", kind="book", waiting="overlap"}', values: '0+60x20'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="overlap"}', values: '0+60x20'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="room"}', values: '0+60x20'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="key"}', values: '0+60x20'}
    alert_rule_test:
      - eval_time: 11m
        alertname: ChronosQueueOld
        exp_alerts:
          - exp_labels: {severity: ticket, kind: book, waiting: overlap}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck", summary: "work of kind book has waited for 11m 0s behind another execution: chronos status"}
          - exp_labels: {severity: ticket, waiting: room}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck", summary: "work has waited for 11m 0s for capacity: chronos status"}
          - exp_labels: {severity: ticket, waiting: key}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck", summary: "work has waited for 11m 0s at a concurrency key: chronos status"}
  - interval: 1m # no node has the handler; later one has, and takes work of a higher priority first
    input_series:
      - {series: 'chronos_kind_backlog_age_seconds{instance="a", kind="book", waiting="room"}', values: '0+60x30'}
      - {series: 'chronos_queue_age_seconds{instance="a", waiting="room"}', values: '0x30'}
      - {series: 'chronos_queue_length{instance="a", waiting="nobody"}', values: '9x15 0x15'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChronosQueueOld}
      - eval_time: 30m
        alertname: ChronosQueueOld
        exp_alerts:
          - exp_labels: {severity: ticket, kind: book, waiting: room}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck", summary: "work of kind book has waited for 30m 0s for capacity: chronos status"}
  - interval: 1m # a few late exports among many punctual mails, and one slow host of webhooks, which has a series from minute 20 on
    input_series:
      - {series: 'chronos_attempt_lateness_seconds_bucket{instance="a", handler="mail", le="10"}', values: '0+6000x30'}
      - {series: 'chronos_attempt_lateness_seconds_count{instance="a", handler="mail"}', values: '0+6000x30'}
      - {series: 'chronos_attempt_lateness_seconds_bucket{instance="a", handler="export", le="10"}', values: '0x30'}
      - {series: 'chronos_attempt_lateness_seconds_count{instance="a", handler="export"}', values: '0+1x30'}
      - {series: 'chronos_attempt_lateness_seconds_bucket{instance="a", handler="webhook", le="10"}', values: '0+1x30'}
      - {series: 'chronos_attempt_lateness_seconds_count{instance="a", handler="webhook"}', values: '0+2x30'}
      - {series: 'chronos_kind_lateness_p99_seconds{instance="a", kind="webhook:crm.example"}', values: '_x20 240x10'}
      - {series: 'chronos_kind_lateness_p99_seconds{instance="a", kind="webhook:shop.example"}', values: '_x20 1x10'}
    alert_rule_test:
      - eval_time: 15m
        alertname: ChronosLate
        exp_alerts:
          - exp_labels: {severity: ticket, kind: export, handler: export}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late", summary: "100% of first attempts of kind export begin more than 10 s late"}
          - exp_labels: {severity: ticket, kind: webhook, handler: webhook}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late", summary: "50% of first attempts of kind webhook begin more than 10 s late"}
      - eval_time: 28m
        alertname: ChronosLate
        exp_alerts:
          - exp_labels: {severity: ticket, kind: export, handler: export}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late", summary: "100% of first attempts of kind export begin more than 10 s late"}
          - exp_labels: {severity: ticket, kind: "webhook:crm.example", handler: webhook}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late", summary: "1% of attempts of kind webhook:crm.example begin more than 4m 0s late"}
  - interval: 1m # a crashes every other minute, and stays up from minute 20 on; b is deployed, rolled back and deployed
    input_series:
      - {series: 'chronos_start_timestamp_seconds{job="chronos", instance="a"}', values: '0x9 600 stale 720 stale 840 stale 960 stale 1080 stale 1200x20'}
      - {series: 'chronos_start_timestamp_seconds{job="chronos", instance="b"}', values: '0x9 600 660 720x28'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChronosRestarting}
      - eval_time: 19m
        alertname: ChronosRestarting
        exp_alerts:
          - exp_labels: {severity: page, job: chronos, instance: a}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready", summary: "a has restarted 5 times in 30 minutes: read its log, and chronos changes --kind deployed"}
      - {eval_time: 31m, alertname: ChronosRestarting}
  - interval: 1m # from minute 20 on, mails fail and wait for their retries; one export fails again and again
    input_series:
      - {series: 'chronos_attempts_total{instance="a", handler="mail", status="succeeded"}', values: '0+20x20 400x20'}
      - {series: 'chronos_attempts_total{instance="a", handler="mail", status="failed"}', values: '0+1x20 80+60x19'}
      - {series: 'chronos_attempts_total{instance="a", handler="mail", status="pending", reason="postponed"}', values: '0+500x40'}
      - {series: 'chronos_attempts_total{instance="a", handler="export", status="failed"}', values: '0+0.5x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ChronosAttemptsFail}
      - eval_time: 30m
        alertname: ChronosAttemptsFail
        exp_alerts:
          - exp_labels: {severity: ticket, kind: mail, handler: mail}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items", summary: "most attempts of kind mail fail: chronos retry --all --status pending --dry-run shows the errors"}
  - interval: 1m # a rollout and its rollback move the leader six times; b gets new names. Later, the network is bad
    input_series:
      - {series: 'chronos_term{instance="a"}', values: '7x19 8 9 10 11 12 13x25 17x5'}
      - {series: 'chronos_start_timestamp_seconds{instance="a"}', values: '0x20 1260x2 1440x31'}
      - {series: 'chronos_start_timestamp_seconds{instance="b"}', values: '0x20 stale'}
      - {series: 'chronos_start_timestamp_seconds{instance="b2"}', values: '_x22 1320x1 stale'}
      - {series: 'chronos_start_timestamp_seconds{instance="b3"}', values: '_x25 1500x30'}
    alert_rule_test:
      - {eval_time: 24m, alertname: ChronosElections}
      - {eval_time: 30m, alertname: ChronosElections}
      - eval_time: 52m
        alertname: ChronosElections
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {runbook_url: "https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#the-cluster-is-unstable", summary: "the term has grown by 4 in 15 minutes"}
  - interval: 1m # a has had a bad night, and is deployed in minute 40. Its new process has no attempt yet, so it lacks those series
    input_series:
      - {series: 'up{job="chronos", instance="a"}', values: '1x39 0 1x20'}
      - {series: 'chronos_start_timestamp_seconds{job="chronos", instance="a"}', values: '0x39 stale 2460x20'}
      - {series: 'chronos_attempts_total{job="chronos", instance="a", handler="report", status="failed"}', values: '0 500x38 stale'}
      - {series: 'chronos_attempts_total{job="chronos", instance="a", handler="report", status="succeeded"}', values: '0 100x38 stale'}
      - {series: 'chronos_attempt_lateness_seconds_bucket{job="chronos", instance="a", handler="report", le="10"}', values: '0 50x38 stale'}
      - {series: 'chronos_attempt_lateness_seconds_count{job="chronos", instance="a", handler="report"}', values: '0 100x38 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname=~"ChronosAttemptsFail|ChronosLate"}', eval_time: 42m}
      - {expr: 'ALERTS{alertname=~"ChronosAttemptsFail|ChronosLate"}', eval_time: 48m}
  - interval: 1m # a is new, has only failures and late starts, and misses three scrapes
    input_series:
      - {series: 'up{job="chronos", instance="a"}', values: '1x2 0x2 1x4'}
      - {series: 'chronos_attempts_total{job="chronos", instance="a", handler="mail", status="failed"}', values: '50x2 stale _x2 50x4'}
      - {series: 'chronos_attempt_lateness_seconds_bucket{job="chronos", instance="a", handler="mail", le="10"}', values: '0x2 stale _x2 0x4'}
      - {series: 'chronos_attempt_lateness_seconds_count{job="chronos", instance="a", handler="mail"}', values: '50x2 stale _x2 50x4'}
    promql_expr_test:
      - expr: count(ALERTS{alertname=~"ChronosAttemptsFail|ChronosLate", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 2}]
  - interval: 1m # a node pushes, is replaced under a new name, and then is gone; another service goes on
    input_series:
      - {series: 'chronos_ready{job="shop", instance="a"}', values: '1x9 0'}
      - {series: 'chronos_findings{job="shop", instance="a", code="not-running", severity="critical"}', values: '0x9 1'}
      - {series: 'chronos_kind_findings{job="shop", instance="a", code="not-running", severity="critical"}', values: '_x10 1'}
      - {series: 'chronos_findings{job="shop", instance="b", code="not-running", severity="critical"}', values: '_x11 0x14'}
      - {series: 'chronos_ready{job="shop", instance="b"}', values: '_x11 1x14'}
      - {series: 'chronos_ready{job="billing", instance="c"}', values: '1x40'}
    promql_expr_test:
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 30m
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 37m
        exp_samples:
          - {labels: '{alertname="ChronosDown", severity="page", job="shop"}', value: 1}
  - interval: 1m # one of two nodes that push is gone
    input_series:
      - {series: 'chronos_ready{job="shop", instance="a"}', values: '1x15'}
      - {series: 'chronos_ready{job="shop", instance="b"}', values: '1x30'}
    promql_expr_test:
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 27m
        exp_samples:
          - {labels: '{alertname="ChronosDown", severity="page", job="shop"}', value: 1}
  - interval: 1m # a cluster that pushes shrinks, and later misses a member
    input_series:
      - {series: 'chronos_ready{job="shop", instance="a"}', values: '1x15'}
      - {series: 'chronos_ready{job="shop", instance="b"}', values: '1x40'}
      - {series: 'chronos_members_down{job="shop", instance="b"}', values: '0x28 1x10'}
    promql_expr_test:
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 28m
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="ChronosDown", severity="page", job="shop"}', value: 1}
          - {labels: '{alertname="ChronosMemberDown", severity="ticket"}', value: 1}
  - interval: 1m # the scrape job has another name, and other targets
    input_series:
      - {series: 'chronos_ready{job="shop", instance="a"}', values: '1x9 stale'}
      - {series: 'up{job="shop", instance="a"}', values: '1x9 0x10'}
      - {series: 'up{job="shop", instance="database"}', values: '0x20'}
    promql_expr_test:
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 9m
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronosDown", severity="page", job="shop", instance="a"}', value: 1}
  - interval: 1m # a Pushgateway
    input_series:
      - {series: 'chronos_ready{job="shop", instance="a"}', values: '1x25'}
      - {series: 'push_time_seconds{job="shop", instance="a"}', values: '0+60x9 600x15'}
    promql_expr_test:
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 15m
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="ChronosDown", severity="page", job="shop", instance="a"}', value: 1}
  - interval: 1m # a node that pushes is not ready
    input_series:
      - {series: 'chronos_ready{job="shop", instance="a"}', values: '1 0x5'}
      - {series: 'chronos_ready{job="shop", instance="b"}', values: '1x6'}
    promql_expr_test:
      - expr: group without (alertstate) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="ChronosNotReady", severity="page", job="shop", instance="a"}', value: 1}
