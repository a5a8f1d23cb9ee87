# Default rules that compare a machine with those of the same tag and customer.
rule_files: [../default.yaml]
evaluation_interval: 1h
tests:
  - name: one tag in common is enough, and another customer's machines or untagged ones do not count
    interval: 5m
    input_series:
      - {series: 'warren_cpu_cores{node="a", device="a", customer="acme", tags=",web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="a", device="a", customer="acme", tags=",web,"}', values: 0.25x38}
      - {series: 'warren_cpu_cores{node="b", device="b", customer="acme", tags=",eu,web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="b", device="b", customer="acme", tags=",eu,web,"}', values: 0.3x38}
      - {series: 'warren_cpu_cores{node="c", device="c", customer="acme", tags=",web,x,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="c", device="c", customer="acme", tags=",web,x,"}', values: 0.2x38}
      - {series: 'warren_cpu_cores{node="d", device="d", customer="acme", tags=",a,b,c,web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="d", device="d", customer="acme", tags=",a,b,c,web,"}', values: 0.35x38}
      - {series: 'warren_cpu_cores{node="web", device="web", customer="acme", tags=",eu,prod,web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="web", device="web", customer="acme", tags=",eu,prod,web,"}', values: 0.875x38}
      - {series: 'warren_cpu_cores{node="e", device="e", customer="north", tags=",web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="e", device="e", customer="north", tags=",web,"}', values: 0.875x38}
      - {series: 'warren_cpu_cores{node="f", device="f", customer="north", tags=",web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="f", device="f", customer="north", tags=",web,"}', values: 0.875x38}
      - {series: 'warren_cpu_cores{node="g", device="g", customer="north", tags=",web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="g", device="g", customer="north", tags=",web,"}', values: 0.125x38}
      - {series: 'warren_cpu_cores{node="h", device="h", tags=",web,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="h", device="h", tags=",web,"}', values: 0.875x38}
      - {series: 'warren_cpu_cores{node="i", device="i", customer="acme"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="i", device="i", customer="acme"}', values: 0.875x38}
      - {series: 'warren_cpu_cores{node="j", device="j", customer="acme", tags=",webmail,"}', values: 4x38}
      - {series: 'warren_memory_used_ratio{node="j", device="j", customer="acme", tags=",webmail,"}', values: 0.875x38}
    alert_rule_test:
      - {eval_time: 1h, alertname: OutlierMemory}
      - eval_time: 3h
        alertname: OutlierMemory
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web, customer: acme, tags: ',eu,prod,web,'}
            exp_annotations:
              summary: 'web uses 87.5% of its memory, far from the machines with the same tag'
              action: 'See what is running: warren top web'

  - name: far above the others, which two shared tags report once
    interval: 5m
    input_series:
      - {series: 'warren_cpu_cores{node="a", device="a", tags=",db,eu,"}', values: 4x38}
      - {series: 'warren_disk_written_bytes_per_second{node="a", device="a", tags=",db,eu,"}', values: 0x38}
      - {series: 'warren_cpu_cores{node="b", device="b", tags=",db,eu,"}', values: 4x38}
      - {series: 'warren_disk_written_bytes_per_second{node="b", device="b", tags=",db,eu,"}', values: 1000x38}
      - {series: 'warren_cpu_cores{node="c", device="c", tags=",db,eu,"}', values: 4x38}
      - {series: 'warren_disk_written_bytes_per_second{node="c", device="c", tags=",db,eu,"}', values: 20000x38}
      - {series: 'warren_cpu_cores{node="d", device="d", tags=",db,eu,"}', values: 4x38}
      - {series: 'warren_disk_written_bytes_per_second{node="d", device="d", tags=",db,eu,"}', values: 500000x38}
      - {series: 'warren_cpu_cores{node="web", device="web", tags=",db,eu,"}', values: 4x38}
      - {series: 'warren_disk_written_bytes_per_second{node="web", device="web", tags=",db,eu,"}', values: 9000000x38}
    alert_rule_test:
      - {eval_time: 1h, alertname: OutlierDiskWrites}
      - eval_time: 3h
        alertname: OutlierDiskWrites
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web, tags: ',db,eu,'}
            exp_annotations:
              summary: 'web writes 9MB/s to its disks, far from the machines with the same tag'
              action: 'See what is running: warren top web'

  - name: far below the others
    interval: 5m
    input_series:
      - {series: 'warren_cpu_cores{node="a", device="a", customer="acme", tags=",web,"}', values: 4x38}
      - {series: 'warren_network_sent_bytes_per_second{node="a", device="a", customer="acme", tags=",web,"}', values: 2000000x38}
      - {series: 'warren_network_received_bytes_per_second{node="a", device="a", customer="acme", tags=",web,"}', values: 2000000x38}
      - {series: 'warren_cpu_cores{node="b", device="b", customer="acme", tags=",web,"}', values: 4x38}
      - {series: 'warren_network_sent_bytes_per_second{node="b", device="b", customer="acme", tags=",web,"}', values: 3000000x38}
      - {series: 'warren_network_received_bytes_per_second{node="b", device="b", customer="acme", tags=",web,"}', values: 3000000x38}
      - {series: 'warren_cpu_cores{node="c", device="c", customer="acme", tags=",web,"}', values: 4x38}
      - {series: 'warren_network_sent_bytes_per_second{node="c", device="c", customer="acme", tags=",web,"}', values: 4000000x38}
      - {series: 'warren_network_received_bytes_per_second{node="c", device="c", customer="acme", tags=",web,"}', values: 4000000x38}
      - {series: 'warren_cpu_cores{node="d", device="d", customer="acme", tags=",web,"}', values: 4x38}
      - {series: 'warren_network_sent_bytes_per_second{node="d", device="d", customer="acme", tags=",web,"}', values: 9000000x38}
      - {series: 'warren_network_received_bytes_per_second{node="d", device="d", customer="acme", tags=",web,"}', values: 9000000x38}
      - {series: 'warren_cpu_cores{node="web", device="web", customer="acme", tags=",web,"}', values: 4x38}
      - {series: 'warren_network_sent_bytes_per_second{node="web", device="web", customer="acme", tags=",web,"}', values: 500x38}
      - {series: 'warren_network_received_bytes_per_second{node="web", device="web", customer="acme", tags=",web,"}', values: 500x38}
    alert_rule_test:
      - {eval_time: 1h, alertname: OutlierTraffic}
      - eval_time: 3h
        alertname: OutlierTraffic
        exp_alerts:
          - exp_labels: {severity: info, node: web, device: web, customer: acme, tags: ',web,'}
            exp_annotations:
              summary: 'web has 1kB/s of traffic, far from the machines with the same tag'
              action: 'See what is running: warren top web'
