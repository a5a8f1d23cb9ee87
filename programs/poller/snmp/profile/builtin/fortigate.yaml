description: Processor, memory, sessions and hardware sensors of Fortinet's firewalls
when: 1.3.6.1.4.1.12356.101.4
class: firewall
strict: true
inventory:
  vendor: Fortinet
  serial: 1.3.6.1.4.1.12356.100.1.1.1.0
  firmware: 1.3.6.1.4.1.12356.101.4.1.1.0
metrics:
  - {metric: warren_cpu_used_ratio, oid: 1.3.6.1.4.1.12356.101.4.1.3.0, scale: 0.01}
  - {metric: warren_memory_used_ratio, oid: 1.3.6.1.4.1.12356.101.4.1.4.0, scale: 0.01}
  - {metric: warren_memory_total_bytes, oid: 1.3.6.1.4.1.12356.101.4.1.5.0, scale: 1024}
  - {oid: 1.3.6.1.4.1.12356.101.4.1.8.0, name: Sessions}
  # The table of sensors has no units, so their names have to tell.
  - {metric: warren_sensor_celsius, oid: &value 1.3.6.1.4.1.12356.101.4.3.2.1.3, name: &name 1.3.6.1.4.1.12356.101.4.3.2.1.2, where: {oid: *name, match: '(?i)temp|thermal|DTS|^LM75|^CPU Core'}}
  - {metric: warren_fan_rpm, oid: *value, name: *name, where: {oid: *name, match: '(?i)fan ?\d'}}
components:
  - {kind: system, oid: 1.3.6.1.4.1.12356.101.4.3.2.1.4, name: *name, map: {0: ok, 1: warning}} # 1 is beyond a threshold
