# This file has the rules of alerts-basic.yml and more, so load only one of the two. The further
# rules compare fixed numbers, and often report the problem of a finding in more detail.
#
# A healthy service can raise some of them. ChronosLate, ChronosQueueOld, ChronosPauseHolds and
# ChronosMissed also fire for a harmless burst, rate limit, pause or restart, and the rules about
# failures also fire for failures that you expect. Remove the rules that report what is normal for you.
#
# Adjust the numbers to your jobs, and read the advice in alerts-basic.yml, also on namespaces and
# several clusters.
#
# Processes restart, change their names, and miss scrapes. Two patterns allow for that:
# - "x or last_over_time(x[4m])" keeps the last value during a gap. Without it, each gap resolves
#   the alert and restarts its "for".
# - increase() and rate() ignore what a process has counted before its first scrape, such as the
#   due times of an outage. So the rules subtract the value of 15 minutes ago themselves, and take
#   the whole counter if that value is absent, or is of an earlier process. The series of a handler
#   begin with its first attempt, so one that a scraped process lacks is of an earlier process.
#
# A fault raises an alert for each kind of work, never one for each job. "by kind or on (namespace) in all"
# falls back on one alert without a kind, if no series of a kind shows the fault.
groups:
  - name: chronos
    rules:
      - alert: ChronosFinding # the verdict of the dashboard and of chronos status
        expr: |
          sum by (namespace, kind, severity) (
            (
              # Fresh samples come first, because the last one that a stopping process has pushed would count for 5 minutes.
              (
                max by (namespace, kind, code, severity) (last_over_time(chronos_kind_findings[2m]))
                or on (namespace, code, severity) max by (namespace, kind, code, severity) (last_over_time(chronos_kind_findings[5m]))
              ) > 0
              # Kinds that wait for the same slots share one finding, which names them in turns.
              or max by (namespace, kind, code, severity) (max_over_time(chronos_kind_findings{code=~"capacity|concurrency-key"}[10m])) > 0
            ) and on (namespace, code, severity)
              (max by (namespace, code, severity) (last_over_time(chronos_findings[2m])) or max by (namespace, code, severity) (last_over_time(chronos_findings[5m]))) > 0
            # The entries of the list raise no alert.
            unless max by (namespace, kind, code, severity) (last_over_time(chronos_kind_findings{severity="warning"}[5m]))
              <= on (namespace, kind, code) group_left () max by (namespace, kind, code) (last_over_time(chronos_kind_findings_on_list[5m]))
          )
          # An incident has calmer moments. So a page lasts until its kind has had no alarm for an hour, or no finding for
          # 10 minutes. A backlog shrinks between two batches, so its page lasts until it is worked off, or for a day.
          or max by (namespace, kind, severity) (
            max_over_time(chronos_kind_findings{severity="critical", kind!=""}[1h]) > 0
              and on (namespace, kind) max_over_time(chronos_kind_findings[10m]) > 0
            or max_over_time(chronos_kind_findings{severity="critical", code=~"capacity|concurrency-key|memory|group-behind|behind"}[1d]) > 0
              and on (namespace, kind, code) max_over_time(chronos_kind_findings[10m]) > 0
          ) and on (namespace, kind) ALERTS{alertname="ChronosFinding", alertstate="firing", severity="page"}
        for: 5m
        labels: {severity: '{{ if eq $labels.severity "critical" }}page{{ else }}ticket{{ end }}'}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#start-here
          summary: >-
            {{ with $labels.kind }}Work of kind {{ . }}{{ else }}Chronos{{ end }} needs attention
            {{- range printf "group by (code) (chronos_kind_findings{namespace=%q, kind=%q, severity=%q} > 0)" $labels.namespace $labels.kind $labels.severity | query | sortByLabel "code" }} ({{ .Labels.code }}){{ end }}:
            chronos status says what to do
      - alert: ChronosDown
        expr: |
          up{job="chronos"} == 0 # under this name, a target counts even if it has never answered
          or up == 0 and on (namespace, job, instance) last_over_time(chronos_ready[1d])
          # All instances are down, and none keeps its name for 5 minutes.
          or max by (namespace, job) (up{job="chronos"}) == 0 unless on (namespace) (up{job="chronos"} == 0 and up{job="chronos"} offset 5m == 0)
          # A Pushgateway keeps the metrics of a node that is gone.
          or time() - push_time_seconds > 300 and on (namespace, job, instance) chronos_ready
          # Pushed metrics have no "up", and a deployment may replace each name. A cluster knows whether it misses a
          # node. Without a cluster, the job must have as many nodes as usual. A job with a target in any namespace does not push.
          or group by (namespace, job) (last_over_time(chronos_ready[1h])) unless on (job) up unless on (namespace, job) (
            max by (namespace, job) (chronos_members_down)
            or quantile_over_time(0.5, count by (namespace, job) (chronos_ready)[2h:1m]) - count by (namespace, job) (chronos_ready)
          ) < 1
          # No target is left in any namespace; a single one may be removed on purpose. absent() knows no namespace, so
          # for a day the last samples supply it.
          or on (namespace) group by (namespace, job) (last_over_time(up{job="chronos"}[1d]))
            unless on () (up{job="chronos"} or chronos_ready)
          or on () (absent(up{job="chronos"}) unless on () chronos_ready)
        for: 5m
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready
          summary: >-
            {{ if and $labels.instance $value }}{{ $labels.instance }} has stopped pushing
            {{- else if $labels.instance }}{{ $labels.instance }} is not scraped
            {{- else if $value }}the metrics of a node are missing{{ else }}no instance is scraped{{ end }}
      - alert: ChronosRestarting # a process that crashes again and again is never down for 5 minutes
        expr: |
          changes(chronos_start_timestamp_seconds[30m]) > 3
          and last_over_time(chronos_start_timestamp_seconds[30m]) > time() - 600
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes: read its log, and chronos changes --kind deployed"
      - alert: ChronosJobOverdue
        expr: |
          (max by (namespace, kind) (chronos_kind_overdue_jobs) or max by (namespace, kind) (last_over_time(chronos_kind_overdue_jobs[4m]))) > 0
          and on (namespace) (max by (namespace) (chronos_jobs_overdue) or max by (namespace) (last_over_time(chronos_jobs_overdue[4m]))) > 0
          or on (namespace) (max by (namespace) (chronos_jobs_overdue) or max by (namespace) (last_over_time(chronos_jobs_overdue[4m]))) > 0
          unless on (namespace) max by (namespace) (min_over_time(chronos_jobs_overdue[2m])) == 0 # the series of kinds are a scrape behind
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-job-has-failed
          summary: "{{ $value }} jobs{{ with $labels.kind }} of kind {{ . }}{{ end }} have not succeeded in time: chronos jobs --overdue"
      - alert: ChronosJobFailing # lower the number for daily jobs
        expr: |
          (
            max by (namespace, kind) (chronos_kind_failures_in_a_row) or max by (namespace, kind) (last_over_time(chronos_kind_failures_in_a_row[4m]))
            or on (namespace) (max by (namespace) (chronos_job_failures_in_a_row) or max by (namespace) (last_over_time(chronos_job_failures_in_a_row[4m])))
          ) >= 3
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-job-has-failed
          summary: "a job{{ with $labels.kind }} of kind {{ . }}{{ end }} has failed {{ $value }} times in a row: chronos jobs --failing"
      - alert: ChronosItemsFailed # until they are redriven, dismissed, or 24 hours old
        expr: |
          (max by (namespace, kind) (chronos_kind_unrepaired_failures) or max by (namespace, kind) (last_over_time(chronos_kind_unrepaired_failures[4m]))) > 0
          or on (namespace) (max by (namespace) (chronos_unrepaired_failures) or max by (namespace) (last_over_time(chronos_unrepaired_failures[4m]))) > 0
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items
          summary: "{{ $value }} executions{{ with $labels.kind }} of kind {{ . }}{{ end }} have failed, and were not redriven"
      - alert: ChronosAttemptsFail # retries can hide an outage from the rules above for hours
        expr: |
          # In 15 minutes, a handler's failed attempts outnumber its successes by more than 10.
          # The 10 keeps the retries of a single item from raising it.
          label_replace(
            sum by (namespace, handler) (
              last_over_time(chronos_attempts_total{status=~"failed|timed_out"}[15m]) - (
                last_over_time(chronos_attempts_total{status=~"failed|timed_out"}[1h] offset 15m)
                unless on (namespace, job, instance) last_over_time(chronos_start_timestamp_seconds[15m]) != last_over_time(chronos_start_timestamp_seconds[1d] offset 15m)
              ) >= 0
              or chronos_attempts_total{status=~"failed|timed_out"}
              or last_over_time(chronos_attempts_total{status=~"failed|timed_out"}[4m]) and on (namespace, job, instance) up == 0
            ) / (10 + sum by (namespace, handler) (
              last_over_time(chronos_attempts_total{status=~"failed|timed_out|succeeded"}[15m]) - (
                last_over_time(chronos_attempts_total{status=~"failed|timed_out|succeeded"}[1h] offset 15m)
                unless on (namespace, job, instance) last_over_time(chronos_start_timestamp_seconds[15m]) != last_over_time(chronos_start_timestamp_seconds[1d] offset 15m)
              ) >= 0
              or chronos_attempts_total{status=~"failed|timed_out|succeeded"}
              or last_over_time(chronos_attempts_total{status=~"failed|timed_out|succeeded"}[4m]) and on (namespace, job, instance) up == 0
            )) > 0.5,
            "kind", "$1", "handler", "(.*)"
          )
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#many-failed-items
          summary: "most attempts of kind {{ $labels.kind }} fail: chronos retry --all --status pending --dry-run shows the errors"
      - alert: ChronosLate
        expr: |
          # The histogram has all webhooks as one handler. Where the kinds are counted, their hosts take its place.
          label_replace(max by (namespace, kind) (last_over_time(chronos_kind_lateness_p99_seconds{kind=~"webhook:.*"}[4m])) > 10, "handler", "webhook", "", "")
          or on (namespace, handler) label_replace(
            1 - sum by (namespace, handler) (
              last_over_time(chronos_attempt_lateness_seconds_bucket{le=~"10(\\.0)?"}[15m]) - (
                last_over_time(chronos_attempt_lateness_seconds_bucket{le=~"10(\\.0)?"}[1h] offset 15m)
                unless on (namespace, job, instance) last_over_time(chronos_start_timestamp_seconds[15m]) != last_over_time(chronos_start_timestamp_seconds[1d] offset 15m)
              ) >= 0
              or chronos_attempt_lateness_seconds_bucket{le=~"10(\\.0)?"}
              or last_over_time(chronos_attempt_lateness_seconds_bucket{le=~"10(\\.0)?"}[4m]) and on (namespace, job, instance) up == 0
            ) / sum by (namespace, handler) (
              last_over_time(chronos_attempt_lateness_seconds_count[15m]) - (
                last_over_time(chronos_attempt_lateness_seconds_count[1h] offset 15m)
                unless on (namespace, job, instance) last_over_time(chronos_start_timestamp_seconds[15m]) != last_over_time(chronos_start_timestamp_seconds[1d] offset 15m)
              ) >= 0
              or chronos_attempt_lateness_seconds_count
              or last_over_time(chronos_attempt_lateness_seconds_count[4m]) and on (namespace, job, instance) up == 0
            ) > 0.01,
            "kind", "$1", "handler", "(.*)"
          )
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#jobs-start-late
          summary: >-
            {{ if eq $labels.kind $labels.handler }}{{ $value | humanizePercentage }} of first attempts of kind {{ $labels.kind }} begin more than 10 s late
            {{- else }}1% of attempts of kind {{ $labels.kind }} begin more than {{ $value | humanizeDuration }} late{{ end }}
      - alert: ChronosMissed # because of an outage, a deadline or a missing node
        expr: |
          max by (namespace) (sum by (namespace, instance) (
            (
              last_over_time(chronos_executions_total{status="missed", reason!~"edit|deleted|restore"}[15m]) - (
                last_over_time(chronos_executions_total{status="missed", reason!~"edit|deleted|restore"}[1d] offset 15m)
                unless on (namespace, job, instance) last_over_time(chronos_start_timestamp_seconds[15m]) != last_over_time(chronos_start_timestamp_seconds[1d] offset 15m)
              ) >= 0
              or last_over_time(chronos_executions_total{status="missed", reason!~"edit|deleted|restore"}[15m])
            ) > 0
            or increase(chronos_executions_total{status="missed", reason!~"edit|deleted|restore"}[15m]) # of a process that has ended since
          )) > 0
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backfill-missed-runs
          summary: "about {{ $value | humanize }} instants were missed"
      - alert: ChronosQueueOld # not for what a person has paused
        expr: |
          (
            max by (namespace, kind, waiting) (chronos_kind_backlog_age_seconds{waiting!="paused"})
            or max by (namespace, kind, waiting) (last_over_time(chronos_kind_backlog_age_seconds{waiting!="paused"}[4m]))
          ) > 300
          # For a kind, "room" includes what ChronosNobody reports.
          unless on (namespace, waiting) (max by (namespace, waiting) (last_over_time(chronos_queue_age_seconds{waiting="room"}[4m])) <= 300
            and on (namespace) max by (namespace) (last_over_time(chronos_queue_length{waiting="nobody"}[4m])) > 0)
          or on (namespace, waiting) (
            max by (namespace, waiting) (chronos_queue_age_seconds{waiting!~"nobody|paused"})
            or max by (namespace, waiting) (last_over_time(chronos_queue_age_seconds{waiting!~"nobody|paused"}[4m]))
          ) > 300
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-queue-is-stuck
          summary: >-
            work{{ with $labels.kind }} of kind {{ . }}{{ end }} has waited for {{ $value | humanizeDuration }}
            {{ if eq $labels.waiting "overlap" }}behind another execution
            {{- else if eq $labels.waiting "failure" }}in a pause that a failure has caused
            {{- else if eq $labels.waiting "room" }}for capacity
            {{- else if eq $labels.waiting "key" }}at a concurrency key
            {{- else }}after its time{{ end }}: chronos status
      - alert: ChronosPauseHolds
        expr: |
          (
            max by (namespace, kind) (chronos_kind_backlog_age_seconds{waiting="paused"})
            or max by (namespace, kind) (last_over_time(chronos_kind_backlog_age_seconds{waiting="paused"}[4m]))
          ) > 3600
        labels: {severity: info}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#pause-a-job-or-a-customer
          summary: "somebody has paused work of kind {{ $labels.kind }}, and the oldest has waited for {{ $value | humanizeDuration }}"
      - alert: ChronosNobody
        expr: (max by (namespace) (chronos_queue_length{waiting="nobody"}) or max by (namespace) (last_over_time(chronos_queue_length{waiting="nobody"}[4m]))) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#a-job-does-not-run
          summary: "{{ $value }} executions wait for a handler or a label that no node has"
      - alert: ChronosStuck
        expr: (chronos_attempts_stuck or last_over_time(chronos_attempts_stuck[4m]) and on (namespace, job, instance) up == 0) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#a-handler-hangs
          summary: "{{ $value }} handlers on {{ $labels.instance }} ignore their contexts"
      - alert: ChronosNotReady
        expr: |
          (chronos_ready or last_over_time(chronos_ready[4m]) and on (namespace, job, instance) up == 0) == 0
          # The last sample that a stopping process has pushed counts for 5 minutes, while its successor is ready.
          unless (time() - timestamp(chronos_ready) > 75 unless on (namespace, job, instance) up and on (namespace, job) chronos_ready == 1)
        for: 2m
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready
          summary: "{{ $labels.instance }} does not accept writes"
      - alert: ChronosStopped
        expr: (chronos_stopped or last_over_time(chronos_stopped[4m])) == 1
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready
          summary: "{{ $labels.instance }} has stopped; Status().Err says why"
      - alert: ChronosNoLeader
        expr: |
          (sum by (namespace) (chronos_leading) or sum by (namespace) (last_over_time(chronos_leading[4m]))) == 0
          unless max by (namespace) (chronos_leader_known) == 1 # only the scrape of the leader has failed
        for: 1m
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum
          summary: "nobody leads: nothing can be committed"
      - alert: ChronosElections
        expr: |
          # The term belongs to the cluster, and outlasts its processes. A new node begins at 0.
          max by (namespace) (last_over_time(chronos_term[4m])) - (
            last_over_time((max by (namespace) (chronos_term) > 0)[1h:1m] offset 15m) or min_over_time((max by (namespace) (chronos_term) > 0)[15m:1m])
          )
          # A leader that stops hands over, so each start of a process, under an old or a new name, excuses one election.
          > 3 + (
            sum by (namespace) (changes(chronos_start_timestamp_seconds[15m]))
            or 0 * group by (namespace) (last_over_time(chronos_term[4m]))
          ) + (
            count by (namespace) (last_over_time(chronos_start_timestamp_seconds[15m]) unless last_over_time(chronos_start_timestamp_seconds[1h] offset 15m))
            or 0 * group by (namespace) (last_over_time(chronos_term[4m]))
          )
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#the-cluster-is-unstable
          summary: "the term has grown by {{ $value | humanize }} in 15 minutes"
      - alert: ChronosLag
        expr: |
          (chronos_applied_lag_seconds or last_over_time(chronos_applied_lag_seconds[4m]) and on (namespace, job, instance) up == 0) > 10
          or (chronos_leader_contact_age_seconds or last_over_time(chronos_leader_contact_age_seconds[4m]) and on (namespace, job, instance) up == 0) > 10
        for: 1m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#the-cluster-is-unstable
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind its leader"
      - alert: ChronosMemberDown
        expr: (max by (namespace) (chronos_members_down) or max by (namespace) (last_over_time(chronos_members_down[4m]))) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready
          summary: "{{ $value }} members are not heard of"
      - alert: ChronosNoSpareVoter
        expr: (max by (namespace) (chronos_cluster_warning{kind="no_spare_voter"}) or max by (namespace) (last_over_time(chronos_cluster_warning{kind="no_spare_voter"}[4m]))) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#a-node-is-down-or-not-ready
          summary: "the cluster stops if it loses one more voter: start the missing node, or a new one"
      - alert: ChronosNotPurged
        expr: (chronos_cluster_warning{kind="not_purged"} or last_over_time(chronos_cluster_warning{kind="not_purged"}[4m])) == 1
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#erased-data-stays-on-disk
          summary: "{{ $labels.instance }} cannot remove erased data from its files: chronos status says why"
      - alert: ChronosTwoClusters
        expr: (max by (namespace) (chronos_cluster_warning{kind="other_cluster"}) or max by (namespace) (last_over_time(chronos_cluster_warning{kind="other_cluster"}[4m]))) == 1
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#split-brain
          summary: "two clusters have the same ID, so jobs may run twice: chronos status names the nodes, and says how to keep one"
      - alert: ChronosPortUnreachable
        expr: (max by (namespace) (chronos_cluster_warning{kind="unreachable"}) or max by (namespace) (last_over_time(chronos_cluster_warning{kind="unreachable"}[4m]))) == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#the-cluster-is-unstable
          summary: "a node is alive, and others cannot connect to it: open the cluster port that chronos status names"
      - alert: ChronosDiffers
        expr: (max by (namespace) (chronos_members_differing) or max by (namespace) (last_over_time(chronos_members_differing[4m]))) > 0
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#diverged-state
          summary: "the state of {{ $value }} members is not the leader's"
      - alert: ChronosDiskFull
        expr: |
          (chronos_disk_full or last_over_time(chronos_disk_full[4m])) == 1
          or (chronos_disk_free_bytes or last_over_time(chronos_disk_free_bytes[4m])) / (chronos_disk_size_bytes or last_over_time(chronos_disk_size_bytes[4m])) < 0.05
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#full-disk
          summary: "the disk of {{ $labels.instance }} is full, or nearly"
      - alert: ChronosBackupOverdue # the age alone would also alert if nothing changes
        expr: |
          (
            min by (namespace) (chronos_backup_age_seconds) or min by (namespace) (last_over_time(chronos_backup_age_seconds[4m]))
            or 0 * group by (namespace) (last_over_time(chronos_backup_overdue[4m]))
          )
          and on (namespace) (max by (namespace) (chronos_backup_overdue) or max by (namespace) (last_over_time(chronos_backup_overdue[4m]))) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#backups-fail
          summary: "changes have no backup; {{ if $value }}the newest is {{ $value | humanizeDuration }} old{{ else }}none is known{{ end }}"
      - alert: ChronosRestored # for an hour; not for a deployment that restores the last backup of a clean stop
        expr: |
          max by (namespace) (
            (last_over_time(chronos_restore_timestamp_seconds[4m]) > time() - 3600) - last_over_time(chronos_restore_backup_timestamp_seconds[4m])
            and last_over_time(chronos_restore_complete[4m]) == 0
          )
        labels: {severity: page}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore
          summary: "a backup was restored that was {{ $value | humanizeDuration }} old; calls may be lost (Status().Restored.RepeatFrom)"
      - alert: ChronosRestoreLeftOut # for an hour
        expr: |
          max by (namespace, status) (
            last_over_time(chronos_restore_executions[4m]) > 0
            and ignoring (status) last_over_time(chronos_restore_timestamp_seconds[4m]) > time() - 3600
          )
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#after-a-restore
          summary: "a restore has recorded {{ $value }} executions as {{ $labels.status }}(restore); see chronos runs --status {{ $labels.status }}"
      - alert: ChronosTrouble # also for a removed job that cannot finish
        expr: max by (namespace) (chronos_jobs_in_trouble or last_over_time(chronos_jobs_in_trouble[4m])) > 0 # the leader knows
        for: 2m
        labels: {severity: ticket}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/troubleshooting.md#a-job-does-not-run
          summary: "{{ $value }} jobs cannot be scheduled (Status().Trouble)"
      - alert: ChronosSeriesTruncated
        expr: (max by (namespace) (chronos_job_series_truncated) or max by (namespace) (last_over_time(chronos_job_series_truncated[4m]))) == 1
        for: 5m
        labels: {severity: info}
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/monitoring.md#metrics-of-jobs
          summary: "there are more jobs than MaxJobs; declared, failing and overdue ones get series first"
      - alert: ChronosJobsWithoutSeries
        expr: (max by (namespace) (chronos_jobs_without_series) or max by (namespace) (last_over_time(chronos_jobs_without_series[4m]))) > 0
        for: 5m
        labels: {severity: info} # the alerts of kinds cover these jobs
        annotations:
          runbook_url: https://github.com/chronos-go/chronos/blob/main/docs/monitoring.md#metrics-of-jobs
          summary: "{{ $value }} declared, failing or overdue jobs have no series"
