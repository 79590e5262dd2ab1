# Alerts for Prometheus; with the operator, prometheusRule.enabled makes a PrometheusRule of them. What each means and
# what to do is in docs/alerts.md, under its name.
groups:
  - name: quorate
    rules:
      - alert: QuorateQuorumLost
        expr: quorate_quorum_margin < 0 and quorate_etcd_unhealthy_members > 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "etcd {{ $labels.etcd }} of {{ $labels.cluster }} has no majority that is seen healthy"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratequorumlost
      - alert: QuorateQuorumAtRisk
        expr: quorate_quorum_margin < 1 and quorate_etcd_unhealthy_members > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "etcd {{ $labels.etcd }} of {{ $labels.cluster }} can lose no further member"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratequorumatrisk
      - alert: QuorateRollHalted
        expr: quorate_trouble{kind="halted"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A roll of {{ $labels.cluster }} halted, and goes on when you let it"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoraterollhalted
      - alert: QuorateNeedsAction
        expr: quorate_trouble{kind="needs-action"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Nothing more happens to {{ $labels.cluster }} until an operator acts"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quorateneedsaction
      - alert: QuorateFailing
        expr: quorate_trouble{kind="failed"} == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Reconciles of {{ $labels.cluster }} fail"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratefailing
      - alert: QuorateDrift
        expr: quorate_drift_changes{class!="metadata"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} resources of {{ $labels.cluster }} have drifted ({{ $labels.class }})"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratedrift
      - alert: QuorateImageDeregistered
        expr: quorate_image_groups{state="deregistered"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} instance groups of {{ $labels.cluster }} cannot launch instances, because their image is deregistered"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quorateimagederegistered
      - alert: QuorateBackupOld
        expr: time() - quorate_backup_timestamp_seconds > 2 * 3600 unless on (cluster) quorate_stopped == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The newest copy of etcd {{ $labels.etcd }} of {{ $labels.cluster }} is {{ humanizeDuration $value }} old"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratebackupold
      - alert: QuorateCertificateEnds
        # An API server gets another when its instance is replaced; to rotate an authority takes days.
        expr: >-
          quorate_certificate_end_timestamp_seconds{certificate="api-server"} - time() < 30 * 86400
          or quorate_certificate_end_timestamp_seconds{certificate="authority"} - time() < 180 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.cluster }} ({{ $labels.certificate }}) ends in {{ humanizeDuration $value }}"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratecertificateends
      - alert: QuorateNotReconciled
        expr: time() - quorate_due_timestamp_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} should have been reconciled {{ humanizeDuration $value }} ago"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratenotreconciled
      - alert: QuorateNoLeader
        expr: sum by (namespace, job) (quorate_leading) == 0 or absent(quorate_leading)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No service of Quorate is at work"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratenoleader
      - alert: QuorateTwoLeaders
        expr: sum by (namespace, job) (quorate_leading) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} services of Quorate speak at the same time"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratetwoleaders
      - alert: QuorateStatusesUnposted
        expr: quorate_statuses_spooled > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} commit statuses cannot be posted"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratestatusesunposted
      - alert: QuorateThrottled
        expr: >-
          sum by (namespace, job) (rate(quorate_aws_throttles_total[10m]))
          > 0.1 * sum by (namespace, job) (rate(quorate_aws_calls_total[10m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "AWS refuses more than one request in ten, because there are too many"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/alerts.md#quoratethrottled
