# Default rules that take minutes. Only the machine "web" has a fault.
rule_files: [../default.yaml]
evaluation_interval: 1m
tests:
  - name: down
    interval: 1m
    input_series:
      - series: warren_up{node="web", device="web"}
        values: 1 0 0 1
      - series: warren_up{node="laptop", device="laptop", tags=",intermittent,"}
        values: 1 0 0 0
    alert_rule_test:
      - {eval_time: 0m, alertname: MachineDown}
      - {eval_time: 3m, alertname: MachineDown}
      - eval_time: 2m
        alertname: MachineDown
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web}
            exp_annotations:
              summary: 'web is down'
              action: 'Check power and the network connection.'

  - name: a full disk does not flap
    interval: 1m
    input_series:
      - series: warren_disk_used_ratio{node="web", device="web", mount="/var"}
        values: 0.94 0.96 0.94 0.92
    alert_rule_test:
      - {eval_time: 0m, alertname: DiskFull}
      - {eval_time: 3m, alertname: DiskFull}
      - eval_time: 2m
        alertname: DiskFull
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web, mount: /var}
            exp_annotations:
              summary: 'web: disk /var is 94% full'
              action: 'Delete files or enlarge the file system.'

  - name: failing disk
    interval: 1m
    input_series:
      - series: warren_disk_failing{node="web", device="web", disk="sda"}
        values: 0 1
    alert_rule_test:
      - {eval_time: 0m, alertname: DiskFailing}
      - eval_time: 1m
        alertname: DiskFailing
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web, disk: sda}
            exp_annotations:
              summary: 'Disk sda of web is failing'
              action: 'Check the backup, then replace the disk.'

  - name: failed service
    interval: 1m
    input_series:
      - series: warren_service_failed{node="web", device="web", service="nginx"}
        values: _ 1 stale
    alert_rule_test:
      - {eval_time: 0m, alertname: ServiceFailed}
      - {eval_time: 2m, alertname: ServiceFailed}
      - eval_time: 1m
        alertname: ServiceFailed
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, service: nginx}
            exp_annotations:
              summary: 'nginx has failed on web'
              action: 'Read the log of the service, then restart it.'

  - name: failing check
    interval: 1m
    input_series:
      - series: warren_check_status{node="web", device="web", check="queue"}
        values: 0 1 0 2 2 2 0
    alert_rule_test:
      - {eval_time: 1m, alertname: CheckFailing}
      - {eval_time: 4m, alertname: CheckFailing}
      - {eval_time: 6m, alertname: CheckFailing}
      - eval_time: 5m
        alertname: CheckFailing
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, check: queue}
            exp_annotations:
              summary: 'The check queue fails on web with exit code 2'
              action: 'Read what the check says, with warren job logs and its name.'

  - name: virus
    interval: 1m
    input_series:
      - series: warren_virus_findings{node="web", device="web"}
        values: 0 2
    alert_rule_test:
      - {eval_time: 0m, alertname: VirusFound}
      - eval_time: 1m
        alertname: VirusFound
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web}
            exp_annotations:
              summary: 'The virus scanner found malware on web'
              action: 'Read the log of the scanner, remove the files and scan again.'

  - name: new admin
    interval: 1m
    input_series:
      - series: warren_admin_new{node="web", device="web", user="eve"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: NewAdmin}
      - eval_time: 1m
        alertname: NewAdmin
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, user: eve}
            exp_annotations:
              summary: 'eve became an administrator of web'
              action: 'Confirm that this was intended.'

  - name: expiring certificate
    interval: 1m
    input_series:
      - series: warren_certificate_remaining_seconds{node="web", device="web", certificate="shop"}
        values: 1300000 864000
    alert_rule_test:
      - {eval_time: 0m, alertname: CertificateExpiring}
      - eval_time: 1m
        alertname: CertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, certificate: shop}
            exp_annotations:
              summary: 'Certificate shop on web expires in 10 days'
              action: 'Renew it and reload the services that use it.'

  - name: expired certificate
    interval: 1m
    input_series:
      - series: warren_certificate_remaining_seconds{node="web", device="web", certificate="shop"}
        values: -60 7776000
    alert_rule_test:
      - {eval_time: 1m, alertname: CertificateExpiring}
      - eval_time: 0m
        alertname: CertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, certificate: shop}
            exp_annotations:
              summary: 'Certificate shop on web has expired'
              action: 'Renew it and reload the services that use it.'

  - name: inodes
    interval: 1m
    input_series:
      - series: warren_disk_inodes_used_ratio{node="web", device="web", mount="/var"}
        values: 0.99x5
    alert_rule_test:
      - {eval_time: 4m, alertname: InodesLow}
      - eval_time: 5m
        alertname: InodesLow
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, mount: /var}
            exp_annotations:
              summary: '/var on web has used 99% of its inodes'
              action: 'Look for a directory with very many small files.'

  - name: memory, which keeps firing for ten minutes
    interval: 1m
    input_series:
      - series: warren_memory_used_ratio{node="web", device="web"}
        values: 0.97x15 0.5x15
      - series: warren_memory_used_ratio{node="peak", device="peak"}
        values: 0.99x10 0.5x20
    alert_rule_test:
      - {eval_time: 14m, alertname: MemoryLow}
      - {eval_time: 26m, alertname: MemoryLow}
      - eval_time: 25m
        alertname: MemoryLow
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'web is using 97% of its memory'
              action: 'Find the largest process: warren top web'

  - name: load counts per core
    interval: 1m
    input_series:
      - series: warren_load5{node="web", device="web"}
        values: 9x30
      - series: warren_cpu_cores{node="web", device="web"}
        values: 2x30
      - series: warren_load5{node="big", device="big"}
        values: 9x30
      - series: warren_cpu_cores{node="big", device="big"}
        values: 8x30
    alert_rule_test:
      - {eval_time: 29m, alertname: LoadHigh}
      - eval_time: 30m
        alertname: LoadHigh
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'web has a load of 4.5 per core'
              action: 'Find the busiest process: warren top web'

  - name: the CPU stands in where there is no load
    interval: 1m
    input_series:
      - series: warren_cpu_used_ratio{node="desk", device="desk"}
        values: 0.99x30
      - series: warren_cpu_used_ratio{node="idle", device="idle"}
        values: 0.9x30
      - series: warren_cpu_used_ratio{node="web", device="web"}
        values: 0.99x30
      - series: warren_load5{node="web", device="web"}
        values: 2x30
    alert_rule_test:
      - {eval_time: 29m, alertname: CPUBusy}
      - eval_time: 30m
        alertname: CPUBusy
        exp_alerts:
          - exp_labels: {severity: warning, node: desk, device: desk}
            exp_annotations:
              summary: 'desk is using 99% of its CPU'
              action: 'Find the busiest process: warren top desk'

  - name: clock
    interval: 1m
    input_series:
      - series: warren_clock_offset_seconds{node="web", device="web"}
        values: -300x10
      - series: warren_clock_offset_seconds{node="near", device="near"}
        values: 20x10
    alert_rule_test:
      - {eval_time: 9m, alertname: ClockOff}
      - eval_time: 10m
        alertname: ClockOff
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'The clock of web is off by 5m 0s'
              action: 'Check time synchronisation there, or on the controllers if all machines are affected.'

  - name: new listener
    interval: 1m
    input_series:
      - series: warren_listener_new{node="web", device="web", listener="tcp/23"}
        values: 1x15
      - series: warren_listener_new{node="brief", device="brief", listener="tcp/23"}
        values: 1x5 stale
    alert_rule_test:
      - {eval_time: 14m, alertname: NewListener}
      - eval_time: 15m
        alertname: NewListener
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web, listener: tcp/23}
            exp_annotations:
              summary: 'web started listening on tcp/23'
              action: 'Confirm that the program should accept connections.'

  - name: a mount that hangs
    interval: 1m
    input_series:
      - series: warren_mount_unreadable{node="web", device="web", mount="/nas"}
        values: 1 1
      - series: warren_mount_unreadable{node="web", device="web", mount="/private"}
        values: 0 0
    alert_rule_test:
      - {eval_time: 0m, alertname: MountUnreadable}
      - eval_time: 1m
        alertname: MountUnreadable
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, mount: /nas}
            exp_annotations:
              summary: '/nas on web does not answer, so its free space is unknown'
              action: 'Check its file server or disk, or unmount it.'

  - name: read-only after errors
    interval: 1m
    input_series:
      - series: warren_mount_read_only{node="web", device="web", mount="/"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: MountReadOnly}
      - eval_time: 1m
        alertname: MountReadOnly
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web, mount: /}
            exp_annotations:
              summary: '/ on web has turned read-only after errors'
              action: 'Read the log of the kernel, check the disk, and repair the file system.'

  - name: hot disk
    interval: 1m
    input_series:
      - series: warren_disk_failing{node="web", device="web", disk="nvme0n1"}
        values: 0 1
      - series: warren_disk_overheated{node="web", device="web", disk="nvme0n1"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: DiskFailing}
      - eval_time: 1m
        alertname: DiskFailing
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web, disk: nvme0n1}
            exp_annotations:
              summary: 'Disk nvme0n1 of web is failing: its temperature is out of range'
              action: 'Check the fans and the airflow.'

  - name: degraded array
    interval: 1m
    input_series:
      - series: warren_array_degraded{node="web", device="web", array="md0"}
        values: 0 1
    alert_rule_test:
      - {eval_time: 0m, alertname: ArrayDegraded}
      - eval_time: 1m
        alertname: ArrayDegraded
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web, array: md0}
            exp_annotations:
              summary: 'Array md0 of web is degraded'
              action: 'Check the backup, then find the failed disk with mdadm --detail or zpool status.'

  - name: unreadable certificate
    interval: 1m
    input_series:
      - series: warren_certificate_unreadable{node="web", device="web", certificate="/a.pem"}
        values: 1 1
    alert_rule_test:
      - {eval_time: 0m, alertname: CertificateUnreadable}
      - eval_time: 1m
        alertname: CertificateUnreadable
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, certificate: /a.pem}
            exp_annotations:
              summary: 'Certificate /a.pem on web is missing or unreadable'
              action: 'Restore the file, or take it out of watch-certificates.'

  - name: old package lists
    interval: 1m
    input_series:
      - series: warren_updates_lists_age_seconds{node="web", device="web"}
        values: 604800 7776000x120
    alert_rule_test:
      - {eval_time: 120m, alertname: PackageListsOld}
      - eval_time: 121m
        alertname: PackageListsOld
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'The package lists of web are 90 days old, so security updates may be waiting unseen'
              action: 'Check that its package sources answer, and that their lists are fetched daily.'

  - name: unreadable section
    interval: 1m
    input_series:
      - series: warren_inventory_unreadable{node="web", device="web", section="services"}
        values: 1x10
    alert_rule_test:
      - {eval_time: 9m, alertname: InventoryUnreadable}
      - eval_time: 10m
        alertname: InventoryUnreadable
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, section: services}
            exp_annotations:
              summary: 'The section services of the inventory of web cannot be read'
              action: 'See why: warren device web --unread'

  - name: too many mounts
    interval: 1m
    input_series:
      - series: warren_series_omitted{node="web", device="web", kind="mount"}
        values: 6 6
    alert_rule_test:
      - {eval_time: 0m, alertname: SeriesOmitted}
      - eval_time: 1m
        alertname: SeriesOmitted
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web, kind: mount}
            exp_annotations:
              summary: 'web has too many mounts: 6 are left out of its readings'
              action: 'The worst ones are kept and still raise alerts. Silence this if so many are intended.'

  - name: a firewall that has been off for weeks
    interval: 1m
    input_series:
      - series: warren_firewall_enabled{node="web", device="web"}
        values: 0 0x4
      - series: ALERTS{node="web", device="web", alertname="FirewallOff", alertstate="firing"}
        values: 1x5
    alert_rule_test:
      - {eval_time: 1m, alertname: FirewallOff}
      - eval_time: 3m
        alertname: FirewallOff
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'The firewall of web was switched off'
              action: 'Switch it back on, and find out what stopped it.'
