description: Battery, load and state of CyberPower's UPSs (CPS-MIB)
when: 1.3.6.1.4.1.3808.1.1.1.2
class: ups
strict: true
inventory:
  vendor: CyberPower
  model: 1.3.6.1.4.1.3808.1.1.1.1.1.1.0
  firmware: 1.3.6.1.4.1.3808.1.1.1.1.2.1.0
  serial: 1.3.6.1.4.1.3808.1.1.1.1.2.3.0
metrics:
  - {metric: warren_battery_low, oid: 1.3.6.1.4.1.3808.1.1.1.2.1.1.0, map: {2: 0, 3: 1, 4: 0}}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.3808.1.1.1.2.1.1.0, map: {2: 0, 3: 0, 4: 1}} # missing
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.3808.1.1.1.2.2.5.0, map: {1: 0, 2: 1}}
  - {metric: warren_battery_ratio, oid: 1.3.6.1.4.1.3808.1.1.1.2.2.1.0, scale: 0.01}
  - {metric: warren_battery_remaining_seconds, oid: 1.3.6.1.4.1.3808.1.1.1.2.2.4.0, scale: 0.01}
  - {metric: warren_on_battery, oid: 1.3.6.1.4.1.3808.1.1.1.4.1.1.0, map: {2: 0, 3: 1, 4: 0, 5: 0, 6: 0, 7: 0, 8: 0, 9: 0, 10: 0, 11: 0}}
  - {metric: warren_output_load_ratio, oid: 1.3.6.1.4.1.3808.1.1.1.4.2.3.0, name: "1", scale: 0.01}
  - {metric: warren_power_watts, oid: 1.3.6.1.4.1.3808.1.1.1.4.2.5.0}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.3808.1.1.1.2.2.3.0, name: Battery, match: '^[1-9].*'} # 0 means no sensor
  - {oid: 1.3.6.1.4.1.3808.1.1.1.3.2.1.0, name: Input 1 (V), scale: 0.1}
  - {oid: 1.3.6.1.4.1.3808.1.1.1.4.2.1.0, name: Output 1 (V), scale: 0.1}
  - {oid: 1.3.6.1.4.1.3808.1.1.1.7.2.3.0, name: Self-test running, match: '^[1-4]$', map: {1: 0, 2: 0, 3: 0, 4: 1}}
components:
  - {kind: system, oid: 1.3.6.1.4.1.3808.1.1.1.7.2.3.0, name: Self-test, map: {1: ok, 2: failed, 3: unknown, 4: unknown}} # 3 is invalid, and 4 in progress
states:
  - oid: 1.3.6.1.4.1.3808.1.1.1.4.1.1.0
    name: output status
    healthy: [2, 3, 4, 8, 10] # 3, on battery, has an alert of its own
    warning: {9: on bypass}
    critical: {5: output off while asleep, 6: output off, 7: output off during a reboot, 11: overload}
  - {oid: 1.3.6.1.4.1.3808.1.1.1.10.1.0, name: system status, healthy: 1, critical: {2: temperature out of range, 3: general fault}}
