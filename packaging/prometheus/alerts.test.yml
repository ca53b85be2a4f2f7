# Run with: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: a healthy network is quiet
    interval: 30s
    input_series:
      - { series: 'up{job="coterie", instance="a"}', values: "1x40" }
      - {
          series: 'coterie_not_converged_seconds{instance="a"}',
          values: "0 15 30 0 15 30 45 60 0 15x31",
        }
      - { series: 'coterie_members{instance="a", status="failed"}', values: "0x40" }
      # for some minutes, as when a machine restarts
      - { series: 'coterie_members{instance="b", status="failed"}', values: "1x5 0x34" }
      - { series: 'coterie_store_writable{instance="a"}', values: "1x40" }
      - { series: 'coterie_disk_free_bytes{instance="a"}', values: "2000000000x40" }
      - { series: 'coterie_clock_offset_seconds{instance="a"}', values: "-3x40" }
      - { series: 'coterie_schedules_failing{instance="a"}', values: "0x40" }
      - { series: 'coterie_hooks_failing{instance="a"}', values: "0x10 1x2 0x28" }
      - {
          series: 'coterie_event_loop_delay_seconds_bucket{instance="a", le="0.1"}',
          values: "0+100x40",
        }
      - {
          series: 'coterie_event_loop_delay_seconds_bucket{instance="a", le="+Inf"}',
          values: "0+100x40",
        }
    alert_rule_test:
      - { eval_time: 15m, alertname: CoterieDown }
      - { eval_time: 15m, alertname: CoterieNotConverged }
      - { eval_time: 15m, alertname: CoterieMemberFailed }
      - { eval_time: 15m, alertname: CoterieStoreReadOnly }
      - { eval_time: 15m, alertname: CoterieDiskNearlyFull }
      - { eval_time: 15m, alertname: CoterieClockOff }
      - { eval_time: 15m, alertname: CoterieScheduleFailing }
      - { eval_time: 15m, alertname: CoterieHookFailing }
      - { eval_time: 15m, alertname: CoterieEventLoopDelayed }

  - name: a network in trouble
    interval: 30s
    input_series:
      - { series: 'up{job="coterie", instance="a"}', values: "0x40" }
      - { series: 'coterie_not_converged_seconds{instance="a"}', values: "0+30x40" }
      - { series: 'coterie_members{instance="a", status="failed"}', values: "2x40" }
      - { series: 'coterie_members{instance="b", status="failed"}', values: "1x40" }
      - { series: 'coterie_store_writable{instance="a"}', values: "0x40" }
      - { series: 'coterie_disk_free_bytes{instance="a"}', values: "536870912x40" }
      - { series: 'coterie_clock_offset_seconds{instance="a"}', values: "-90x40" }
      - { series: 'coterie_schedules_failing{instance="a"}', values: "1x40" }
      - { series: 'coterie_hooks_failing{instance="a"}', values: "1x40" }
      - {
          series: 'coterie_event_loop_delay_seconds_bucket{instance="a", le="0.25"}',
          values: "0+50x40",
        }
      - {
          series: 'coterie_event_loop_delay_seconds_bucket{instance="a", le="0.5"}',
          values: "0+100x40",
        }
      - {
          series: 'coterie_event_loop_delay_seconds_bucket{instance="a", le="+Inf"}',
          values: "0+100x40",
        }
    alert_rule_test:
      - eval_time: 15m
        alertname: CoterieDown
        exp_alerts:
          - exp_labels: { severity: critical, job: coterie, instance: a }
            exp_annotations:
              summary: "Coterie on a does not answer."
              description: "Start it with: coterie up"
      - { eval_time: 2m, alertname: CoterieNotConverged }
      - eval_time: 3m
        alertname: CoterieNotConverged
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a has been out of sync with all neighbours for 3m 0s."
              description: "On that machine, run: coterie doctor"
      - eval_time: 15m
        alertname: CoterieMemberFailed
        exp_alerts:
          - exp_labels: { severity: warning, status: failed }
            exp_annotations:
              summary: "2 members of the network have failed."
              description: "To see which, run: coterie members"
      - eval_time: 15m
        alertname: CoterieStoreReadOnly
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: "a refuses writes."
              description: "Its disk is full or read-only. Writes resume automatically once it has space."
      - eval_time: 15m
        alertname: CoterieDiskNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "The disk of a has 512MiB left."
              description: "Free space on the disk of the data directory before writes are refused."
      - eval_time: 15m
        alertname: CoterieClockOff
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "The clock of a is off by 1m 30s."
              description: "Let NTP set it: timedatectl set-ntp true"
      - eval_time: 15m
        alertname: CoterieScheduleFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "A schedule of a has a problem, such as a failed run."
              description: "To see why, run there: coterie schedule ls"
      - eval_time: 15m
        alertname: CoterieHookFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "A hook of a fails."
              description: "To see why, run there: coterie on ls"
      - eval_time: 15m
        alertname: CoterieEventLoopDelayed
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a is overloaded: timers are up to 495ms late."
              description: "The machine is busy or swaps, or the node has too much to do."

  - name: errors and only copies count once they last, and a single node needs no copies
    interval: 30s
    input_series:
      - { series: 'coterie_healthy{instance="a"}', values: "0x40" }
      - { series: 'coterie_healthy{instance="busy"}', values: "1x27 0x4 1x7" }
      - { series: 'coterie_only_here_seconds{instance="a"}', values: "3600+30x40" }
      - { series: 'coterie_only_here_seconds{instance="busy"}', values: "1x40" }
      - { series: 'coterie_only_here_seconds{instance="single"}', values: "3600+30x40" }
      - { series: 'coterie_members{instance="a", status="alive"}', values: "2x40" }
      - { series: 'coterie_members{instance="busy", status="alive"}', values: "2x40" }
      - { series: 'coterie_members{instance="single", status="alive"}', values: "1x40" }
    alert_rule_test:
      - eval_time: 15m
        alertname: CoterieUnhealthy
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: "a has an error, such as a stopped folder."
              description: "To see which, run there: coterie status"
      - eval_time: 15m
        alertname: CoterieOnlyCopy
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "a has the only copy of data that is over an hour old."
              description: "To see who lacks what, run there: coterie sync"
