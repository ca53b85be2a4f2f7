# Alert rules for Coterie nodes. They expect the nodes in a scrape job named "coterie":
#
#   scrape_configs:
#     - job_name: coterie
#       static_configs:
#         - targets: ["127.0.0.1:9464"]   # the setting metrics.listen of each node
groups:
  - name: coterie
    rules:
      - alert: CoterieDown
        expr: up{job="coterie"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Coterie on {{ $labels.instance }} does not answer."
          description: "Start it with: coterie up"
      - alert: CoterieUnhealthy
        expr: coterie_healthy == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has an error, such as a stopped folder."
          description: "To see which, run there: coterie status"
      - alert: CoterieOnlyCopy
        expr: coterie_only_here_seconds > 3600 and sum without (status) (coterie_members) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has the only copy of data that is over an hour old."
          description: "To see who lacks what, run there: coterie sync"
      - alert: CoterieNotConverged
        expr: coterie_not_converged_seconds > 120
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been out of sync with all neighbours for {{ $value | humanizeDuration }}."
          description: "On that machine, run: coterie doctor"
      - alert: CoterieMemberFailed
        expr: max without (instance) (coterie_members{status="failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} members of the network have failed."
          description: "To see which, run: coterie members"
      - alert: CoterieStoreReadOnly
        expr: coterie_store_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes."
          description: "Its disk is full or read-only. Writes resume automatically once it has space."
      - alert: CoterieDiskNearlyFull
        expr: coterie_disk_free_bytes < 1073741824
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left."
          description: "Free space on the disk of the data directory before writes are refused."
      - alert: CoterieClockOff
        expr: abs(coterie_clock_offset_seconds) > 5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."
          description: "Let NTP set it: timedatectl set-ntp true"
      - alert: CoterieScheduleFailing
        expr: coterie_schedules_failing > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A schedule of {{ $labels.instance }} has a problem, such as a failed run."
          description: "To see why, run there: coterie schedule ls"
      - alert: CoterieHookFailing
        expr: coterie_hooks_failing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A hook of {{ $labels.instance }} fails."
          description: "To see why, run there: coterie on ls"
      - alert: CoterieEventLoopDelayed
        expr: histogram_quantile(0.99, rate(coterie_event_loop_delay_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded: timers are up to {{ $value | humanizeDuration }} late."
          description: "The machine is busy or swaps, or the node has too much to do."
