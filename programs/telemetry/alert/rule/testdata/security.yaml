# Default rules about logins, keys, ports and virus protection.
rule_files: [../default.yaml]
evaluation_interval: 1m
tests:
  - name: LoginAfterFailures
    interval: 1m
    input_series:
      - series: warren_login_after_failures{node="web", device="web", login="ann@192.0.2.7"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: LoginAfterFailures}
      - eval_time: 1m
        alertname: LoginAfterFailures
        exp_alerts:
          - exp_labels: {severity: critical, node: web, device: web, login: 'ann@192.0.2.7'}
            exp_annotations:
              summary: 'The login ann@192.0.2.7 on web succeeded after many failures'
              action: 'Ask the user. If it was somebody else, change the password and examine the machine: warren device web --events'

  - name: AdminFromNewNetwork
    interval: 1m
    input_series:
      - series: warren_login_new_network{node="web", device="web", login="root@192.0.2.0/24"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: AdminFromNewNetwork}
      - eval_time: 1m
        alertname: AdminFromNewNetwork
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, login: 'root@192.0.2.0/24'}
            exp_annotations:
              summary: 'An administrator logged in to web from a new network: root@192.0.2.0/24'
              action: 'Confirm that this was intended.'

  - name: NewSSHKey
    interval: 1m
    input_series:
      - series: warren_ssh_key_new{node="web", device="web", key="root SHA256:x"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: NewSSHKey}
      - eval_time: 1m
        alertname: NewSSHKey
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, key: 'root SHA256:x'}
            exp_annotations:
              summary: 'A new SSH key can log in to web: root SHA256:x'
              action: 'Confirm that this was intended, or remove the key from authorized_keys.'

  - name: PortExposed
    interval: 1m
    input_series:
      - series: warren_port_exposed{node="web", device="web", port="tcp/22"}
        values: _ 1
    alert_rule_test:
      - {eval_time: 0m, alertname: PortExposed}
      - eval_time: 1m
        alertname: PortExposed
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web, port: 'tcp/22'}
            exp_annotations:
              summary: 'web has a port for administration or a database open to everybody: tcp/22'
              action: 'Limit the rule of its security group to the addresses that need it.'

  - name: protection that was on, but not one that never was nor one that restarts
    interval: 1m
    input_series:
      - series: warren_virus_protection_enabled{node="web", device="web"}
        values: 1 0x10
      - series: warren_virus_protection_enabled{node="never", device="never"}
        values: 0x11
      - series: warren_virus_protection_enabled{node="restart", device="restart"}
        values: 1 0x4 1x6
    alert_rule_test:
      - {eval_time: 6m, alertname: VirusProtectionOff}
      - eval_time: 8m
        alertname: VirusProtectionOff
        exp_alerts:
          - exp_labels: {severity: warning, node: web, device: web}
            exp_annotations:
              summary: 'The real-time virus protection of web was switched off'
              action: 'Switch it back on, and find out what stopped it.'
