# Alerts for Prometheus: see run/monitoring.md. Copy the file, and name it under rule_files in prometheus.yml.
groups:
  - name: warrenmq
    rules:
      - alert: BrokerDown
        expr: up{job="warren"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: PublishersBlocked
        expr: rabbitmq_alarms_free_disk_space_watermark > 0 or rabbitmq_alarms_memory_used_watermark > 0
        annotations:
          summary: "{{ $labels.instance }} is short of disk space or memory and takes no messages. warren ctl alarms says which"
      - alert: DeadLetters
        expr: increase(warren_dead_letters_total[10m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has new dead letters ({{ $labels.reason }}). warren dlq ls shows them"
      - alert: MessagesWithoutQueue
        expr: increase(rabbitmq_global_messages_unroutable_dropped_total[10m]) > 0
        annotations:
          summary: "{{ $labels.instance }} dropped messages that no binding leads to a queue"
      - alert: SlowDisk
        expr: histogram_quantile(0.99, rate(warren_log_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} needs more than half a second for a write to its disk, and so do confirms"
      - alert: FewFileDescriptors
        expr: rabbitmq_process_open_fds / rabbitmq_process_max_fds > 0.8
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} soon accepts no more connections"
      - alert: CertificateExpires
        expr: warren_certificate_expires_seconds - time() < 14 * 24 * 3600
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.file }} expires within two weeks"
