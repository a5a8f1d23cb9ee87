# warren's default alert rules, in Prometheus' format.
# To have rules of your own beside them: warren alerts rules add FILE
# A file that you apply replaces all of them, so start from a copy:
#   warren alerts rules show > rules.yaml
# Keep this list in your copy. warren points out the newer rules that a file does not name.
# Newer rules: DeviceDown, NoPoller, SupplyLow, PrinterFault, OnBattery, BatteryLow,
#   BatteryBad, ComponentFailing, UplinkDown, UplinkErrors, CriticalMessage, MessageMatched,
#   SourceDown, SensorSilent, SensorBatteryLow, SensorDrift, SensorUnusual, DeviceProblem,
#   LoginAfterFailures, AdminFromNewNetwork, NewSSHKey, VirusProtectionOff, PortExposed,
#   OutlierMemory, OutlierDiskWrites, OutlierTraffic
groups:
  - name: presence
    interval: 30s
    rules:
      # Desks and laptops are left out. Tag other machines "intermittent" if they are switched off in normal use.
      - alert: MachineDown
        expr: warren_up{tags!~".*,intermittent,.*"} == 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.device }} is down'
          action: 'Check power and the network connection.'

      # A broker or a cloud account. A rule of this name also waits for the next poll.
      - alert: SourceDown
        expr: warren_source_up == 0
        labels:
          severity: critical
        annotations:
          summary: 'Source {{ $labels.device }} is down, so its devices are unknown'
          action: 'Check the service and the credentials, then: warren sources test {{ $labels.device }}'

      # For devices without an agent. A rule of this name also waits for the next poll.
      - alert: DeviceDown
        expr: warren_agentless_up{class!="sensor", tags!~".*,intermittent,.*"} == 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.device }} is down'
          action: 'Check its power and network connection, then: warren sources test {{ $labels.device }}'

      # One alert for each set of pollers, unless they are reported down themselves.
      - alert: NoPoller
        expr: warren_agentless_unpolled == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.device }} has no working poller'
          action: 'See why: warren sources'

  - name: devices
    interval: 15s
    rules:
      # The value is what is left, or -1 where the printer gives no percentage.
      - alert: SupplyLow
        expr: |
          warren_supply_remaining_ratio < 0.1
          or (warren_supply_remaining_ratio and on (node, supply) warren_supply_low == 1)
          or -(warren_supply_low == 1)
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.supply }} of {{ $labels.device }} is low{{ if ge $value 0.0 }}: {{ $value | humanizePercentage }} left{{ end }}'
          action: 'Order a replacement.'

      # Whoever is printing gets five minutes to see to it. Supplies have their own rule.
      - alert: PrinterFault
        expr: warren_printer_fault{fault!~"(?i).*(low|toner|offline|near|overdue|tray.?empty).*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} reports a fault: {{ $labels.fault }}'
          action: 'Have somebody look at the printer.'

      - alert: OnBattery
        expr: warren_on_battery{class!="sensor"} == 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.device }} is running on its battery'
          action: 'Check the mains supply, and shut down what it powers before the battery runs out.'

      - alert: BatteryLow
        expr: warren_battery_low{class!="sensor"} == 1
        labels:
          severity: critical
        annotations:
          summary: 'The battery of {{ $labels.device }} is low'
          action: 'Unless it is charging, shut down what it powers now.'

      - alert: BatteryBad
        expr: warren_battery_bad{class!="sensor"} == 1
        labels:
          severity: warning
        annotations:
          summary: 'The battery of {{ $labels.device }} is worn out or faulty'
          action: 'Replace the battery.'

      - alert: ComponentFailing
        expr: warren_component_failing > 0
        labels:
          severity: '{{ if ge $value 2.0 }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: '{{ $labels.component }} of {{ $labels.device }} {{ if ge $value 2.0 }}has failed{{ else }}reports a warning{{ end }}'
          action: 'Check the part and its cables, and replace it if the fault stays.'

      - alert: DeviceProblem
        expr: warren_device_problem > 0
        labels:
          severity: '{{ if ge $value 2.0 }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: '{{ $labels.device }}: {{ $labels.problem }}'
          action: 'Look up the cause in the log or the management interface of the device.'

      # A port's neighbour vanishes with its link, so the rule looks back and then holds itself.
      - alert: UplinkDown
        expr: |
          warren_interface_up == 0
          and on (node, interface) (last_over_time(warren_interface_uplink[1h]) == 1 or ALERTS{alertname="UplinkDown"})
          unless on (node, interface) warren_interface_uplink == 0
        labels:
          severity: critical
        annotations:
          summary: 'Uplink {{ $labels.interface }} of {{ $labels.device }} is down'
          action: 'Check the cable and the device at its other end. If the link is no longer used, disable the port.'

      - alert: UplinkErrors
        expr: |
          warren_interface_errors_per_second > 0.1
          and on (node, interface) last_over_time(warren_interface_uplink[1h]) == 1
          unless on (node, interface) warren_interface_errors_per_second < 0.01 * warren_interface_packets_per_second
        for: 5m
        keep_firing_for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Uplink {{ $labels.interface }} of {{ $labels.device }} has {{ printf "%.1f" $value }} errors a second'
          action: 'Replace the cable or the transceiver, and compare speed and duplex at both ends.'

      # These two end a quarter of an hour after the last such message.
      - alert: CriticalMessage
        expr: warren_messages{kind="critical"} > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} has sent a critical trap or log message'
          action: 'Read it: warren device {{ $labels.device }} --events'

      - alert: MessageMatched
        expr: warren_messages{kind="match"} > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} has sent a message that matches a pattern of its source'
          action: 'Read it: warren device {{ $labels.device }} --events'

  # The poller judges these, since it hears every message.
  - name: sensors
    interval: 15s
    limit: 500000
    rules:
      - alert: SensorSilent
        expr: warren_sensor_silent{tags!~".*,intermittent,.*"} == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} is silent'
          action: 'Check its battery or power, and its radio link. If it is gone for good: warren sensors forget {{ $labels.device }}'

      - alert: SensorDrift
        expr: warren_sensor_drift == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The setting {{ $labels.setting }} of {{ $labels.device }} is not what was asked for'
          action: 'Compare the two with warren device {{ $labels.device }}, and send the setting again with warren sensors set.'

      - alert: SensorBatteryLow
        expr: warren_battery_low{class="sensor"} == 1
        labels:
          severity: warning
        annotations:
          summary: 'The battery of {{ $labels.device }} is low'
          action: 'Replace or charge the battery.'

      - alert: SensorUnusual
        expr: warren_sensor_unusual == 1
        keep_firing_for: 10m
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.name }} of {{ $labels.device }} is far outside its usual range'
          action: 'Check the place and the sensor: warren device {{ $labels.device }}'

  - name: health
    interval: 30s
    rules:
      # Fires above 95% and ends at 93%, so that it does not flap.
      - alert: DiskFull
        expr: |
          warren_disk_used_ratio > 0.95
          or (warren_disk_used_ratio > 0.93
            and on (node, mount) ALERTS{alertname="DiskFull", alertstate="firing"})
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.device }}: disk {{ $labels.mount }} is {{ $value | printf "%.2f" | humanizePercentage }} full'
          action: 'Delete files or enlarge the file system.'

      - alert: MountUnreadable
        expr: warren_mount_unreadable == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.mount }} on {{ $labels.device }} does not answer, so its free space is unknown'
          action: 'Check its file server or disk, or unmount it.'

      - alert: MountReadOnly
        expr: warren_mount_read_only == 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.mount }} on {{ $labels.device }} has turned read-only after errors'
          action: 'Read the log of the kernel, check the disk, and repair the file system.'

      # The value is 2 where the temperature is the only reason.
      - alert: DiskFailing
        expr: warren_disk_failing + warren_disk_overheated == 2 or warren_disk_failing == 1
        labels:
          severity: critical
        annotations:
          summary: 'Disk {{ $labels.disk }} of {{ $labels.device }} is failing{{ if eq $value 2.0 }}: its temperature is out of range{{ end }}'
          action: '{{ if eq $value 2.0 }}Check the fans and the airflow.{{ else }}Check the backup, then replace the disk.{{ end }}'

      - alert: ArrayDegraded
        expr: warren_array_degraded == 1
        labels:
          severity: critical
        annotations:
          summary: 'Array {{ $labels.array }} of {{ $labels.device }} is degraded'
          action: 'Check the backup, then find the failed disk with mdadm --detail or zpool status.'

      - alert: ServiceFailed
        expr: warren_service_failed == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.service }} has failed on {{ $labels.device }}'
          action: 'Read the log of the service, then restart it.'

      - alert: CheckFailing
        expr: warren_check_status != 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The check {{ $labels.check }} fails on {{ $labels.device }} with exit code {{ $value }}'
          action: 'Read what the check says, with warren job logs and its name.'

      - alert: VirusFound
        expr: warren_virus_findings > 0
        labels:
          severity: critical
        annotations:
          summary: 'The virus scanner found malware on {{ $labels.device }}'
          action: 'Read the log of the scanner, remove the files and scan again.'

      - alert: NewAdmin
        expr: warren_admin_new == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.user }} became an administrator of {{ $labels.device }}'
          action: 'Confirm that this was intended.'

      - alert: CertificateExpiring
        expr: warren_certificate_remaining_seconds / 86400 < 14
        labels:
          severity: warning
        annotations:
          summary: 'Certificate {{ $labels.certificate }} on {{ $labels.device }} {{ if le $value 0.0 }}has expired{{ else if lt $value 2.0 }}expires within two days{{ else }}expires in {{ printf "%.0f" $value }} days{{ end }}'
          action: 'Renew it and reload the services that use it.'

      - alert: CertificateUnreadable
        expr: warren_certificate_unreadable == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Certificate {{ $labels.certificate }} on {{ $labels.device }} is missing or unreadable'
          action: 'Restore the file, or take it out of watch-certificates.'

      - alert: InventoryUnreadable
        expr: warren_inventory_unreadable == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The section {{ $labels.section }} of the inventory of {{ $labels.device }} cannot be read'
          action: 'See why: warren device {{ $labels.device }} --unread'

      - alert: SeriesOmitted
        expr: warren_series_omitted > 0
        for: 1m
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} has too many {{ $labels.kind }}s: {{ printf "%.0f" $value }} are left out of its readings'
          action: 'The worst ones are kept and still raise alerts. Silence this if so many are intended.'

  - name: security
    interval: 15s
    rules:
      # The machine judges these three, since it reads its own log. Each ends after a day.
      - alert: LoginAfterFailures
        expr: warren_login_after_failures == 1
        labels:
          severity: critical
        annotations:
          summary: 'The login {{ $labels.login }} on {{ $labels.device }} succeeded after many failures'
          action: 'Ask the user. If it was somebody else, change the password and examine the machine: warren device {{ $labels.device }} --events'

      - alert: AdminFromNewNetwork
        expr: warren_login_new_network == 1
        labels:
          severity: warning
        annotations:
          summary: 'An administrator logged in to {{ $labels.device }} from a new network: {{ $labels.login }}'
          action: 'Confirm that this was intended.'

      - alert: NewSSHKey
        expr: warren_ssh_key_new == 1
        labels:
          severity: warning
        annotations:
          summary: 'A new SSH key can log in to {{ $labels.device }}: {{ $labels.key }}'
          action: 'Confirm that this was intended, or remove the key from authorized_keys.'

      - alert: PortExposed
        expr: warren_port_exposed == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} has a port for administration or a database open to everybody: {{ $labels.port }}'
          action: 'Limit the rule of its security group to the addresses that need it.'

  - name: sustained
    interval: 1m
    rules:
      - alert: InodesLow
        expr: warren_disk_inodes_used_ratio > 0.95
        for: 5m
        keep_firing_for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.mount }} on {{ $labels.device }} has used {{ $value | humanizePercentage }} of its inodes'
          action: 'Look for a directory with very many small files.'

      # A hypervisor may count a guest's page cache as used.
      - alert: MemoryLow
        expr: warren_memory_used_ratio{class!="vm"} > 0.95
        for: 15m
        keep_firing_for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} is using {{ $value | humanizePercentage }} of its memory'
          action: 'Find the largest process: warren top {{ $labels.device }}'

      - alert: LoadHigh
        expr: warren_load5 / warren_cpu_cores > 2
        for: 30m
        keep_firing_for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} has a load of {{ printf "%.1f" $value }} per core'
          action: 'Find the busiest process: warren top {{ $labels.device }}'

      # For machines that have no load average, as on Windows.
      - alert: CPUBusy
        expr: warren_cpu_used_ratio > 0.95 unless warren_load5
        for: 30m
        keep_firing_for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} is using {{ $value | humanizePercentage }} of its CPU'
          action: 'Find the busiest process: warren top {{ $labels.device }}'

      - alert: ClockOff
        expr: abs(warren_clock_offset_seconds) > 60
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The clock of {{ $labels.device }} is off by {{ $value | humanizeDuration }}'
          action: 'Check time synchronisation there, or on the controllers if all machines are affected.'

      # Two hours let a machine that was switched off fetch its lists.
      - alert: PackageListsOld
        expr: warren_updates_lists_age_seconds / 86400 > 7
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: 'The package lists of {{ $labels.device }} are {{ printf "%.0f" $value }} days old, so security updates may be waiting unseen'
          action: 'Check that its package sources answer, and that their lists are fetched daily.'

      - alert: NewListener
        expr: warren_listener_new == 1
        for: 15m
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} started listening on {{ $labels.listener }}'
          action: 'Confirm that the program should accept connections.'

      # A server on the internet sees failed logins all day: that level is learnt.
      - alert: FailedLogins
        expr: |
          warren_logins_failed_last_hour >= 30
          unless warren_logins_failed_last_hour < 3 * last_over_time(warren:logins_failed:usual[2h])
        keep_firing_for: 30m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.device }} had {{ printf "%.0f" $value }} failed logins in the last hour'
          action: 'Find their source in the authentication log and block it.'

      # Only for machines that had a firewall within four weeks. It ends when that is on again.
      - alert: FirewallOff
        expr: |
          warren_firewall_enabled == 0
          and (max_over_time(warren_firewall_enabled[1h]) == 1
            or last_over_time(warren:firewall_enabled:max4w[2h]) == 1)
          or (warren_firewall_enabled == 0
            and on (node) ALERTS{alertname="FirewallOff", alertstate="firing"})
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The firewall of {{ $labels.device }} was switched off'
          action: 'Switch it back on, and find out what stopped it.'

      # As FirewallOff. It waits for a second reading of the scanner, which an update may restart.
      - alert: VirusProtectionOff
        expr: |
          warren_virus_protection_enabled == 0
          and (max_over_time(warren_virus_protection_enabled[1h]) == 1
            or last_over_time(warren:virus_protection_enabled:max4w[2h]) == 1)
          or (warren_virus_protection_enabled == 0
            and on (node) ALERTS{alertname="VirusProtectionOff", alertstate="firing"})
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: 'The real-time virus protection of {{ $labels.device }} was switched off'
          action: 'Switch it back on, and find out what stopped it.'

  - name: upkeep
    interval: 5m
    rules:
      # The value is the hours left. Each of the last three hours has to point to a
      # full disk within a day: one large copy is no trend. Nor is a fall that
      # happened yesterday too, if another such day leaves room.
      - alert: DiskFillingUp
        expr: |
          3 * warren_disk_free_bytes / (warren_disk_free_bytes offset 3h - warren_disk_free_bytes)
          and warren_disk_free_bytes < 24 * (warren_disk_free_bytes offset 1h - warren_disk_free_bytes)
          and warren_disk_free_bytes < 24 * (warren_disk_free_bytes offset 2h - warren_disk_free_bytes offset 1h)
          and warren_disk_free_bytes < 24 * (warren_disk_free_bytes offset 3h - warren_disk_free_bytes offset 2h)
          unless (warren_disk_free_bytes offset 1d < 2 * warren_disk_free_bytes
            and warren_disk_free_bytes < 16 * (warren_disk_free_bytes offset 27h - warren_disk_free_bytes offset 1d))
        for: 30m
        keep_firing_for: 1h
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.mount }} on {{ $labels.device }} will be full in about {{ printf "%.0f" $value }} h'
          action: 'Find what is growing, or enlarge the file system.'

      # Two days give automatic updates their turn.
      - alert: SecurityUpdatesPending
        expr: warren_updates_security_pending > 0
        for: 2d
        labels:
          severity: warning
        annotations:
          summary: 'Security updates are waiting on {{ $labels.device }}: {{ printf "%.0f" $value }}'
          action: 'Release any that warren patches lists as held back, then install them: warren patches apply {{ $labels.device }} --security'

      - alert: SecurityUpdatesUnknown
        expr: warren_updates_pending and warren_updates_lists_age_seconds unless warren_updates_security_pending
        for: 2d
        labels:
          severity: info
        annotations:
          summary: 'It is unknown whether security updates are waiting on {{ $labels.device }}'
          action: 'See why: warren patches {{ $labels.device }}'

      - alert: RebootPending
        expr: warren_reboot_required == 1
        for: 3d
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} needs a reboot to finish an update'
          action: 'Reboot it at a convenient time: warren reboot {{ $labels.device }} --at 03:00'

      # Two hours let a machine that was switched off catch up.
      - alert: VirusScannerOutdated
        expr: warren_virus_signatures_age_seconds / 86400 > 3
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: 'The virus signatures on {{ $labels.device }} are {{ printf "%.0f" $value }} days old'
          action: 'Check that the updater of the scanner is running.'

      - alert: BackupMissing
        expr: warren_backup_age_seconds / 3600 > 48
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: 'Backup {{ $labels.backup }} of {{ $labels.device }} has not run for over two days'
          action: 'Read the log of the backup job, then run it.'

  # An hour is unusual if its mean is high enough to matter, three times the 98th
  # percentile of the last four weeks, and twice what that time of the week saw one
  # and two weeks ago. A machine needs a week of history first.
  - name: hourly
    interval: 1h
    rules:
      - record: warren:firewall_enabled:max1h
        expr: max_over_time(warren_firewall_enabled[1h])

      - record: warren:firewall_enabled:max4w
        expr: max_over_time(warren:firewall_enabled:max1h[4w])

      - record: warren:logins_failed:sum1h
        expr: warren_logins_failed_last_hour

      - record: warren:logins_failed:usual
        expr: quantile_over_time(0.9, warren:logins_failed:sum1h[1w] offset 12h)

      - record: warren:load_per_core:mean1h
        expr: |
          avg_over_time(warren_load5[1h]) / warren_cpu_cores
          and warren_load5 offset 55m

      - alert: UnusualLoad
        expr: |
          warren:load_per_core:mean1h > 0.75
          and warren:load_per_core:mean1h > 3 * quantile_over_time(0.98, warren:load_per_core:mean1h[4w] offset 1d)
          and last_over_time(warren:load_per_core:mean1h[1w] offset 1w)
          unless warren:load_per_core:mean1h < 2 * max_over_time(warren:load_per_core:mean1h[5h] offset 6d22h)
          unless warren:load_per_core:mean1h < 2 * max_over_time(warren:load_per_core:mean1h[5h] offset 13d22h)
        labels:
          severity: info
        annotations:
          summary: 'The load on {{ $labels.device }} is far above its usual level'
          action: 'See what is running: warren top {{ $labels.device }}'

      - record: warren:network_bytes_per_second:mean1h
        expr: |
          avg_over_time(warren_network_received_bytes_per_second[1h])
          + avg_over_time(warren_network_sent_bytes_per_second[1h])
          and warren_network_sent_bytes_per_second offset 55m

      - alert: UnusualTraffic
        expr: |
          warren:network_bytes_per_second:mean1h > 2e6
          and warren:network_bytes_per_second:mean1h > 3 * quantile_over_time(0.98, warren:network_bytes_per_second:mean1h[4w] offset 1d)
          and last_over_time(warren:network_bytes_per_second:mean1h[1w] offset 1w)
          unless warren:network_bytes_per_second:mean1h < 2 * max_over_time(warren:network_bytes_per_second:mean1h[5h] offset 6d22h)
          unless warren:network_bytes_per_second:mean1h < 2 * max_over_time(warren:network_bytes_per_second:mean1h[5h] offset 13d22h)
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} averaged {{ $value | humanize }}B/s of traffic for an hour, far above its usual level'
          action: 'See what is running: warren top {{ $labels.device }}'

      - record: warren:logins:sum1h
        expr: warren_logins_last_hour

      - alert: UnusualLogins
        expr: |
          warren:logins:sum1h > 20
          and warren:logins:sum1h > 3 * quantile_over_time(0.98, warren:logins:sum1h[4w] offset 1d)
          and last_over_time(warren:logins:sum1h[1w] offset 1w)
          unless warren:logins:sum1h < 2 * max_over_time(warren:logins:sum1h[5h] offset 6d22h)
          unless warren:logins:sum1h < 2 * max_over_time(warren:logins:sum1h[5h] offset 13d22h)
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} had {{ printf "%.0f" $value }} logins in an hour, far more than usual'
          action: 'See who is logged in: warren device {{ $labels.device }}'

      - record: warren:virus_protection_enabled:max1h
        expr: max_over_time(warren_virus_protection_enabled[1h]) == 1

      - record: warren:virus_protection_enabled:max4w
        expr: max_over_time(warren:virus_protection_enabled:max1h[4w])

      # A machine is compared with those of its customer that share a tag with it, if they are five
      # or more. It is an outlier if it lies far beyond their middle half in two hours running.
      # This series is 1 for each of a machine's first six tags.
      - record: warren:tag:member
        expr: |
          label_replace(sgn(warren_cpu_cores{tags=~"(,.+){1},"}), "tag", "$1", "tags", ",(?:[^,]+,){0}([^,]+),.*")
          or label_replace(sgn(warren_cpu_cores{tags=~"(,.+){2},"}), "tag", "$1", "tags", ",(?:[^,]+,){1}([^,]+),.*")
          or label_replace(sgn(warren_cpu_cores{tags=~"(,.+){3},"}), "tag", "$1", "tags", ",(?:[^,]+,){2}([^,]+),.*")
          or label_replace(sgn(warren_cpu_cores{tags=~"(,.+){4},"}), "tag", "$1", "tags", ",(?:[^,]+,){3}([^,]+),.*")
          or label_replace(sgn(warren_cpu_cores{tags=~"(,.+){5},"}), "tag", "$1", "tags", ",(?:[^,]+,){4}([^,]+),.*")
          or label_replace(sgn(warren_cpu_cores{tags=~"(,.+){6},"}), "tag", "$1", "tags", ",(?:[^,]+,){5}([^,]+),.*")

      - record: warren:memory_used_ratio:by_tag
        expr: |
          max by (node) (avg_over_time(warren_memory_used_ratio[1h]) and warren_memory_used_ratio offset 55m)
          * on (node) group_right warren:tag:member

      - alert: OutlierMemory
        expr: |
          max without (tag) (
            (warren:memory_used_ratio:by_tag
              > on (customer, tag) group_left quantile by (customer, tag) (0.75, warren:memory_used_ratio:by_tag) + 0.3
            or warren:memory_used_ratio:by_tag
              < on (customer, tag) group_left quantile by (customer, tag) (0.25, warren:memory_used_ratio:by_tag) - 0.3)
            and on (customer, tag) count by (customer, tag) (warren:memory_used_ratio:by_tag) >= 5)
        for: 1h
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} uses {{ $value | humanizePercentage }} of its memory, far from the machines with the same tag'
          action: 'See what is running: warren top {{ $labels.device }}'

      - record: warren:disk_written_bytes_per_second:by_tag
        expr: |
          max by (node) (avg_over_time(warren_disk_written_bytes_per_second[1h]) and warren_disk_written_bytes_per_second offset 55m)
          * on (node) group_right warren:tag:member

      - alert: OutlierDiskWrites
        expr: |
          max without (tag) (
            (warren:disk_written_bytes_per_second:by_tag
              > on (customer, tag) group_left quantile by (customer, tag) (0.75, warren:disk_written_bytes_per_second:by_tag) * 5 + 1e6
            or warren:disk_written_bytes_per_second:by_tag
              < on (customer, tag) group_left quantile by (customer, tag) (0.25, warren:disk_written_bytes_per_second:by_tag) / 5 - 2e5)
            and on (customer, tag) count by (customer, tag) (warren:disk_written_bytes_per_second:by_tag) >= 5)
        for: 1h
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} writes {{ $value | humanize }}B/s to its disks, far from the machines with the same tag'
          action: 'See what is running: warren top {{ $labels.device }}'

      - record: warren:network_bytes_per_second:by_tag
        expr: |
          max by (node) (warren:network_bytes_per_second:mean1h)
          * on (node) group_right warren:tag:member

      - alert: OutlierTraffic
        expr: |
          max without (tag) (
            (warren:network_bytes_per_second:by_tag
              > on (customer, tag) group_left quantile by (customer, tag) (0.75, warren:network_bytes_per_second:by_tag) * 5 + 1e6
            or warren:network_bytes_per_second:by_tag
              < on (customer, tag) group_left quantile by (customer, tag) (0.25, warren:network_bytes_per_second:by_tag) / 5 - 2e5)
            and on (customer, tag) count by (customer, tag) (warren:network_bytes_per_second:by_tag) >= 5)
        for: 1h
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.device }} has {{ $value | humanize }}B/s of traffic, far from the machines with the same tag'
          action: 'See what is running: warren top {{ $labels.device }}'
