description: Battery, load and alarms of APC's UPSs (PowerNet-MIB)
when: [1.3.6.1.4.1.318.1.1.1.2, 1.3.6.1.4.1.318.1.1.1.4]
class: ups
reader: apc
strict: true
inventory:
  vendor: APC
  model: 1.3.6.1.4.1.318.1.1.1.1.1.1.0
  firmware: 1.3.6.1.4.1.318.1.1.1.1.2.1.0
  serial: 1.3.6.1.4.1.318.1.1.1.1.2.3.0
metrics:
  - {metric: warren_battery_low, oid: 1.3.6.1.4.1.318.1.1.1.2.1.1.0, map: {2: 0, 3: 1, 4: 0, 5: 0}}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.318.1.1.1.2.1.1.0, map: {2: 0, 3: 0, 4: 1, 5: 1}} # faulty, or missing
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.318.1.1.1.2.2.4.0, map: {1: 0, 2: 1}}
  - {metric: warren_battery_ratio, oid: 1.3.6.1.4.1.318.1.1.1.2.2.1.0, scale: 0.01}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.318.1.1.1.2.2.2.0, name: Battery}
  - {metric: warren_battery_remaining_seconds, oid: 1.3.6.1.4.1.318.1.1.1.2.2.3.0, scale: 0.01}
  - metric: warren_on_battery # a test of the battery (15, 28) is no outage
    oid: 1.3.6.1.4.1.318.1.1.1.4.1.1.0
    map: {2: 0, 3: 1, 4: 0, 5: 0, 6: 0, 7: 0, 8: 0, 9: 0, 10: 0, 11: 0, 12: 0, 13: 0, 14: 0, 15: 0,
      16: 0, 17: 0, 18: 0, 19: 0, 20: 0, 21: 0, 22: 0, 23: 0, 24: 0, 25: 0, 26: 0, 27: 0, 28: 0}
  - {metric: warren_output_load_ratio, oid: 1.3.6.1.4.1.318.1.1.1.4.2.3.0, name: "1", scale: 0.01}
  - {metric: warren_power_watts, oid: 1.3.6.1.4.1.318.1.1.1.4.2.8.0}
  - {oid: 1.3.6.1.4.1.318.1.1.1.3.2.1.0, name: Input 1 (V)}
  - {oid: 1.3.6.1.4.1.318.1.1.1.4.2.1.0, name: Output 1 (V)}
  - {oid: 1.3.6.1.4.1.318.1.1.1.7.2.3.0, name: Self-test running, match: '^[1-4]$', map: {1: 0, 2: 0, 3: 0, 4: 1}}
components:
  - {kind: system, oid: 1.3.6.1.4.1.318.1.1.1.7.2.3.0, name: Self-test, map: {1: ok, 2: failed, 3: unknown, 4: unknown}} # 3 is invalid, and 4 in progress
states:
  - oid: 1.3.6.1.4.1.318.1.1.1.4.1.1.0
    name: output status
    healthy: [2, 3, 4, 12, 13, 14, 15, 18, 20, 28] # 3, on battery, has an alert of its own
    warning: {6: on bypass, 9: on bypass, 17: on bypass, 19: in a service mode, 21: in a service mode, 22: in a service mode,
      23: in a service mode, 24: in a service mode, 25: inverter on standby, 26: only charging, 27: serving as an energy reserve}
    critical: {5: output off while asleep, 7: output off, 8: output off during a reboot, 10: on bypass,
      11: output off until power returns, 16: on bypass}
  - {oid: 1.3.6.1.4.1.318.1.1.1.8.1.0, name: communication status, healthy: 1, warning: {2: communication with the UPS lost}}
