description: Battery, load and alarms of UPSs (UPS-MIB)
when: [1.3.6.1.2.1.33.1.1, 1.3.6.1.2.1.33.1.2, 1.3.6.1.2.1.33.1.4.1] # RouterOS counts input and output lines without a UPS
class: ups
reader: ups
strict: true
inventory:
  vendor: 1.3.6.1.2.1.33.1.1.1.0
  model: 1.3.6.1.2.1.33.1.1.2.0
  firmware: 1.3.6.1.2.1.33.1.1.3.0
metrics:
  - {metric: warren_battery_low, oid: 1.3.6.1.2.1.33.1.2.1.0, map: {2: 0, 3: 1, 4: 1}}
  - {metric: warren_battery_remaining_seconds, oid: 1.3.6.1.2.1.33.1.2.3.0, scale: 60}
  - {metric: warren_battery_ratio, oid: 1.3.6.1.2.1.33.1.2.4.0, scale: 0.01}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.2.1.33.1.2.7.0, name: Battery, match: '^[1-9].*'} # 0 and -1 mean no sensor
  - {metric: warren_on_battery, oid: 1.3.6.1.2.1.33.1.4.1.0, map: {2: 0, 3: 0, 4: 0, 5: 1, 6: 0, 7: 0}}
  - {metric: warren_output_load_ratio, oid: 1.3.6.1.2.1.33.1.4.4.1.5, scale: 0.01}
  - {oid: 1.3.6.1.2.1.33.1.3.3.1.3, name: "Input {index} (V)"}
  - {oid: 1.3.6.1.2.1.33.1.4.4.1.2, name: "Output {index} (V)"}
  - {oid: 1.3.6.1.2.1.33.1.7.3.0, name: Self-test running, match: '^[1-6]$', map: {1: 0, 2: 0, 3: 0, 4: 0, 5: 1, 6: 0}}
components:
  - {kind: system, oid: 1.3.6.1.2.1.33.1.7.3.0, name: Self-test, map: {1: ok, 2: warning, 3: failed, 4: unknown, 5: unknown, 6: absent}} # 4 is aborted, and 5 in progress
states:
  - oid: 1.3.6.1.2.1.33.1.4.1.0
    name: output status
    healthy: [3, 5, 6, 7] # 5, on battery, has an alert of its own
    warning: {4: on bypass}
    critical: {2: output off}
