# Prometheus alerts. With the Prometheus operator, set prometheusRule.enabled to install them as a PrometheusRule.
# docs/how-to/respond-to-an-alert.md has a runbook for each alert.
groups:
  - name: quorate
    rules:
      - alert: QuorateDown
        expr: quorate_health{state="Down"} == 1 unless on (cluster) quorate_health_expected == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} is down"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratedown
      - alert: QuorateUnknown
        expr: quorate_health{state="Unknown"} == 1 unless on (cluster) quorate_health_expected == 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} cannot be observed, and may be down"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateunknown
      - alert: QuorateManyWorkersDown
        expr: >-
          quorate_workers_failed > 1 and quorate_workers_failed >= quorate_workers / 5
          unless on (cluster) quorate_health_expected == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} workers of {{ $labels.cluster }} are down or missing, which is a fifth or more"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratemanyworkersdown
      - alert: QuorateDegraded
        # A large cluster may always have some worker that is down for a moment.
        expr: >-
          quorate_health{state="Degraded"} == 1 and on (cluster) quorate_health_lasting_failures > 0
          unless on (cluster) quorate_health_expected == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} is degraded"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratedegraded
      - alert: QuorateBlocked
        expr: quorate_sync{state="Blocked"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} is blocked until a person acts"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateblocked
      - alert: QuorateFailing
        expr: quorate_sync{state="Failed"} == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Reconciles of {{ $labels.cluster }} are failing"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratefailing
      - alert: QuorateEtcdNearQuota
        expr: quorate_etcd_database_bytes / quorate_etcd_quota_bytes >= 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "etcd {{ $labels.etcd }} of {{ $labels.cluster }} is at {{ humanizePercentage $value }} of its quota"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateetcdnearquota
      - alert: QuorateDrift
        expr: quorate_drift_changes{class!="metadata"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} resources of {{ $labels.cluster }} have drifted ({{ $labels.class }})"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratedrift
      - alert: QuorateImageDeregistered
        expr: quorate_image_groups{state="deregistered"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} instance groups of {{ $labels.cluster }} cannot launch instances, because their image is deregistered, disabled or not allowed"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateimagederegistered
      - alert: QuorateBackupOld
        expr: time() - quorate_backup_timestamp_seconds > quorate_backup_max_age_seconds unless on (cluster) quorate_stopped == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The latest backup of etcd {{ $labels.etcd }} of {{ $labels.cluster }} is {{ humanizeDuration $value }} old"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratebackupold
      - alert: QuorateBackupCorrupt
        expr: quorate_backup_verification{result="corrupt"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The latest etcd backup of {{ $labels.cluster }} that was verified cannot be restored"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratebackupcorrupt
      - alert: QuorateBackupUnverified
        expr: quorate_backup_verification{result="failed"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The etcd backups of {{ $labels.cluster }} cannot be verified"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratebackupunverified
      - alert: QuorateCertificateEnds
        # Replacing an instance renews its own certificates, but rotating a CA takes days.
        expr: >-
          quorate_certificate_end_timestamp_seconds{certificate=~"api-server|kubelet"} - time() < 30 * 86400
          or quorate_certificate_end_timestamp_seconds{certificate="authority"} - time() < 180 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.cluster }} ({{ $labels.certificate }}) expires in {{ humanizeDuration $value }}"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratecertificateends
      - alert: QuorateUpgradeDue
        expr: >-
          quorate_upkeep_items{kind=~"kubernetes|kops|image", state="due"} > 0
          unless on (cluster) quorate_stopped == 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "An upgrade of {{ $labels.cluster }} is due ({{ $labels.kind }})"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateupgradedue
      - alert: QuorateUpgradeRequired
        expr: quorate_upkeep_items{kind=~"kubernetes|kops", state=~"required|deprecated"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "kops or its channel no longer supports the {{ $labels.kind }} version of {{ $labels.cluster }} in full"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateupgraderequired
      - alert: QuorateUpgradesUnknown
        expr: quorate_upkeep_items{kind="kubernetes", state="unknown"} > 0
        for: 2h
        labels: {severity: info}
        annotations:
          summary: "It is unknown whether an upgrade of {{ $labels.cluster }} is due"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateupgradesunknown
      - alert: QuorateNotReconciled
        expr: time() - quorate_due_timestamp_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} should have been reconciled {{ humanizeDuration $value }} ago"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratenotreconciled
      - alert: QuorateNoLeader
        expr: sum by (namespace, job) (quorate_leading) == 0 or absent(quorate_leading)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No Quorate replica is the leader"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratenoleader
      - alert: QuorateTwoLeaders
        expr: sum by (namespace, job) (quorate_leading) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} Quorate replicas are leaders at the same time"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratetwoleaders
      - alert: QuorateReviewsFailing
        expr: quorate_reviews_failing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Quorate cannot review pull requests"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratereviewsfailing
      - alert: QuorateStatusesUnposted
        expr: quorate_statuses_spooled > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} commit statuses cannot be posted"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratestatusesunposted
      - alert: QuorateAuditLogNotPushed
        expr: quorate_audit_records_unpushed > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} audit records cannot be pushed to Git"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quorateauditlognotpushed
      - alert: QuorateThrottled
        expr: >-
          sum by (namespace, job) (rate(quorate_aws_throttles_total[10m]))
          > 0.1 * sum by (namespace, job) (rate(quorate_aws_calls_total[10m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "AWS is throttling more than 10% of requests"
          runbook_url: https://github.com/quorate/quorate/blob/main/docs/how-to/respond-to-an-alert.md#quoratethrottled
