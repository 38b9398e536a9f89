# The alerts to begin with. ChronosFinding reports what Chronos finds itself, and the other rules
# report a scheduler that cannot tell you. alerts.yml has the same rules and more, so load only one
# of the two files.
#
# The rules keep the label "namespace", by which the Prometheus Operator routes alerts. They also
# work without it. Each node reports the metrics of the whole cluster: if "namespace" does not tell
# your clusters apart, add a label that does wherever a rule names "namespace".
#
# ChronosFinding pages once for each kind of work, whatever the codes of its critical findings are,
# and however many nodes report them. Warnings give one ticket for each kind, unless they are on the
# list. An alert has no kind if its findings are about nodes.
#
# ChronosRestarting cannot tell a crash from a deployment that keeps the instance's name. Raise its
# number if you deploy that often.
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
