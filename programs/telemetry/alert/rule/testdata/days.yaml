# Default rules that take hours or days. Only the machine "web" has a fault.
rule_files: [../default.yaml]
evaluation_interval: 1h
tests:
  - name: a steady fall is a trend and one step is not
    interval: 1h
    input_series:
      - series: warren_disk_free_bytes{node="web", device="web", mount="/var"}
        values: 100-5x6
      - series: warren_disk_free_bytes{node="copy", device="copy", mount="/var"}
        values: 100 100 100 20x3
      - series: warren_disk_free_bytes{node="slow", device="slow", mount="/var"}
        values: 100-1x6
    alert_rule_test:
      - {eval_time: 3h, alertname: DiskFillingUp}
      - eval_time: 4h
        alertname: DiskFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, mount: /var}
            exp_annotations:
              summary: '/var on web will be full in about 16 h'
              action: 'Find what is growing, or enlarge the file system.'

  - name: a fall over several days
    interval: 1h
    input_series:
      - series: warren_disk_free_bytes{node="web", device="web", mount="/var"}
        values: 60-1x40
    alert_rule_test:
      - {eval_time: 36h, alertname: DiskFillingUp}
      - eval_time: 38h
        alertname: DiskFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, mount: /var}
            exp_annotations:
              summary: '/var on web will be full in about 22 h'
              action: 'Find what is growing, or enlarge the file system.'

  - name: failed logins above the usual level
    interval: 1h
    input_series:
      - series: warren_logins_failed_last_hour{node="web", device="web"}
        values: 2x19 200
      - series: warren_logins_failed_last_hour{node="exposed", device="exposed"}
        values: 200x20
    alert_rule_test:
      - {eval_time: 19h, alertname: FailedLogins}
      - eval_time: 20h
        alertname: FailedLogins
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'web had 200 failed logins in the last hour'
              action: 'Find their source in the authentication log and block it.'

  - name: a firewall that is off after a night
    interval: 1h
    input_series:
      - series: warren_firewall_enabled{node="web", device="web"}
        values: 1 1 _x10 0 0
      - series: warren_firewall_enabled{node="never", device="never"}
        values: 0x13
    alert_rule_test:
      - {eval_time: 1h, alertname: FirewallOff}
      - eval_time: 13h
        alertname: FirewallOff
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'The firewall of web was switched off'
              action: 'Switch it back on, and find out what stopped it.'

  - name: security updates
    interval: 1h
    input_series:
      - series: warren_updates_security_pending{node="web", device="web"}
        values: 3x48
      - series: warren_updates_security_pending{node="automatic", device="automatic"}
        values: 3x24 0 1x24
    alert_rule_test:
      - {eval_time: 47h, alertname: SecurityUpdatesPending}
      - eval_time: 48h
        alertname: SecurityUpdatesPending
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'Security updates are waiting on web: 3'
              action: 'Release any that warren patches lists as held back, then install them: warren patches apply web --security'

  - name: security updates that cannot be counted
    interval: 1h
    input_series:
      - series: warren_updates_pending{node="web", device="web"}
        values: 0x48
      - series: warren_updates_lists_age_seconds{node="web", device="web"}
        values: 0x48
      - series: warren_updates_security_pending{node="db", device="db"}
        values: 0x48
      - series: warren_updates_pending{node="db", device="db"}
        values: 0x48
      - series: warren_updates_lists_age_seconds{node="db", device="db"}
        values: 0x48
      - series: warren_updates_pending{node="older", device="older"}
        values: 0x48
    alert_rule_test:
      - {eval_time: 47h, alertname: SecurityUpdatesUnknown}
      - eval_time: 48h
        alertname: SecurityUpdatesUnknown
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web}
            exp_annotations:
              summary: 'It is unknown whether security updates are waiting on web'
              action: 'See why: warren patches web'

  - name: reboot
    interval: 1h
    input_series:
      - series: warren_reboot_required{node="web", device="web"}
        values: 1x72
    alert_rule_test:
      - {eval_time: 71h, alertname: RebootPending}
      - eval_time: 72h
        alertname: RebootPending
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web}
            exp_annotations:
              summary: 'web needs a reboot to finish an update'
              action: 'Reboot it at a convenient time: warren reboot web --at 03:00'

  - name: signatures
    interval: 1h
    input_series:
      - series: warren_virus_signatures_age_seconds{node="web", device="web"}
        values: 345600x2
      - series: warren_virus_signatures_age_seconds{node="woken", device="woken"}
        values: 345600 0 3600
    alert_rule_test:
      - {eval_time: 1h, alertname: VirusScannerOutdated}
      - eval_time: 2h
        alertname: VirusScannerOutdated
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'The virus signatures on web are 4 days old'
              action: 'Check that the updater of the scanner is running.'

  - name: backup
    interval: 1h
    input_series:
      - series: warren_backup_age_seconds{node="web", device="web", backup="nightly"}
        values: 172800+3600x3
    alert_rule_test:
      - {eval_time: 2h, alertname: BackupMissing}
      - eval_time: 3h
        alertname: BackupMissing
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, backup: nightly}
            exp_annotations:
              summary: 'Backup nightly of web has not run for over two days'
              action: 'Read the log of the backup job, then run it.'

  - name: unusual load
    interval: 5m
    input_series:
      - series: warren_load5{node="web", device="web"}
        values: 0.25x2027 3x12
      - series: warren_cpu_cores{node="web", device="web"}
        values: 2x2040
    alert_rule_test:
      - {eval_time: 168h, alertname: UnusualLoad}
      - eval_time: 170h
        alertname: UnusualLoad
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web}
            exp_annotations:
              summary: 'The load on web is far above its usual level'
              action: 'See what is running: warren top web'

  - name: unusual traffic
    interval: 5m
    input_series:
      - series: warren_network_sent_bytes_per_second{node="web", device="web"}
        values: 1000x2027 9000000x12
      - series: warren_network_received_bytes_per_second{node="web", device="web"}
        values: 0x2040
    alert_rule_test:
      - {eval_time: 168h, alertname: UnusualTraffic}
      - eval_time: 170h
        alertname: UnusualTraffic
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web}
            exp_annotations:
              summary: 'web averaged 9MB/s of traffic for an hour, far above its usual level'
              action: 'See what is running: warren top web'

  - name: unusual logins, but not weekly ones nor those of a new machine
    interval: 1h
    input_series:
      - series: warren_logins_last_hour{node="web", device="web"}
        values: 2x169 90 2
      - series: warren_logins_last_hour{node="weekly", device="weekly"}
        values: 2 2 90 2x166 90 2
      - series: warren_logins_last_hour{node="new", device="new"}
        values: _x100 2x69 90 2
    alert_rule_test:
      - {eval_time: 169h, alertname: UnusualLogins}
      - {eval_time: 171h, alertname: UnusualLogins}
      - eval_time: 170h
        alertname: UnusualLogins
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web}
            exp_annotations:
              summary: 'web had 90 logins in an hour, far more than usual'
              action: 'See who is logged in: warren device web'
