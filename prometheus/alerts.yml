# Alerts that one should have, see docs/failures.md. The numbers are to begin with. What is of
# the whole cluster is told by each of its nodes: if you have several clusters, add the label
# that tells them apart to each "by" and to the aggregations without one.
groups:
  - name: chronos
    rules:
      - alert: ChronosDown
        expr: up{job="chronos"} == 0 or absent(up{job="chronos"}) # the name of the scrape job
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ if $labels.instance }}{{ $labels.instance }} is not scraped{{ else }}no scrape job is named chronos{{ end }}"
      - alert: ChronosJobOverdue
        expr: max(chronos_jobs_overdue) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} jobs have not succeeded in time (Status().OverdueJobs, chronos_job_overdue)"
      - alert: ChronosJobFailing
        expr: max by (job_id) (chronos_job_failures_in_a_row) >= 3
        labels: {severity: ticket}
        annotations:
          summary: "job {{ $labels.job_id }} has failed {{ $value }} times in a row"
      - alert: ChronosLate
        expr: |
          1 - sum(rate(chronos_attempt_lateness_seconds_bucket{le=~"10(\\.0)?"}[15m]))
            / sum(rate(chronos_attempt_lateness_seconds_count[15m])) > 0.01
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of first attempts begin more than 10 s late"
      - alert: ChronosMissed
        expr: max(sum by (instance) (increase(chronos_executions_total{status="missed", reason!~"edit|deleted|restore"}[15m]))) > 0
        labels: {severity: ticket}
        annotations:
          summary: "about {{ $value | humanize }} instants were missed"
      - alert: ChronosQueueOld
        expr: max by (waiting) (chronos_queue_age_seconds{waiting!="nobody"}) > 300
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "what waits for {{ $labels.waiting }} has waited for {{ $value | humanizeDuration }}"
      - alert: ChronosNobody
        expr: max(chronos_queue_length{waiting="nobody"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} executions wait for a handler or a label that no node has"
      - alert: ChronosStuck
        expr: chronos_attempts_stuck > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} handlers on {{ $labels.instance }} ignore their contexts"
      - alert: ChronosNotReady
        expr: chronos_ready == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not accept writes"
      - alert: ChronosStopped
        expr: chronos_stopped == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has stopped; Status().Err says why"
      - alert: ChronosNoLeader
        expr: sum(chronos_leading) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "nobody leads: nothing can be committed"
      - alert: ChronosElections
        expr: max(increase(chronos_term[15m])) > 3
        labels: {severity: ticket}
        annotations:
          summary: "the term has grown by {{ $value | humanize }} in 15 minutes"
      - alert: ChronosLag
        expr: chronos_applied_lag_seconds > 10 or chronos_leader_contact_age_seconds > 10
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind its leader"
      - alert: ChronosMemberDown
        expr: max(chronos_members_down) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} members are not heard of"
      - alert: ChronosDiffers
        expr: max(chronos_members_differing) > 0
        labels: {severity: page}
        annotations:
          summary: "the state of {{ $value }} members is not the leader's"
      - alert: ChronosDiskFull
        expr: chronos_disk_full == 1 or chronos_disk_free_bytes / chronos_disk_size_bytes < 0.05
        labels: {severity: page}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full, or nearly"
      - alert: ChronosBackupOverdue # the age alone would also alert if nothing changes
        expr: (min(chronos_backup_age_seconds) or vector(0)) and on() max(chronos_backup_overdue) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "changes have no backup; {{ if $value }}the newest is {{ $value | humanizeDuration }} old{{ else }}none is known{{ end }}"
      - alert: ChronosTrouble
        expr: max(chronos_jobs_in_trouble) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} jobs cannot be scheduled (Status().Trouble)"
