description: Battery, load and alarms of Eaton's and MGE's UPSs (XUPS-MIB and MG-SNMP-UPS-MIB)
when: [1.3.6.1.4.1.534.1.2, 1.3.6.1.4.1.534.1.4.5, 1.3.6.1.4.1.705.1.5, 1.3.6.1.4.1.705.1.7]
class: ups
reader: eaton
strict: true
inventory:
  vendor: Eaton
  model: 1.3.6.1.4.1.534.1.1.2.0
  firmware: 1.3.6.1.4.1.534.1.1.3.0
  serial: 1.3.6.1.4.1.705.1.1.7.0
metrics:
  - {metric: warren_battery_remaining_seconds, oid: 1.3.6.1.4.1.534.1.2.1.0, match: '^[1-5]?\d{1,4}$'} # it ends at 65535
  - {metric: warren_battery_remaining_seconds, oid: 1.3.6.1.4.1.705.1.5.1.0}
  - {metric: warren_battery_ratio, oid: 1.3.6.1.4.1.534.1.2.4.0, scale: 0.01}
  - {metric: warren_battery_ratio, oid: 1.3.6.1.4.1.705.1.5.2.0, scale: 0.01}
  - {metric: warren_on_battery, oid: 1.3.6.1.4.1.534.1.4.5.0, map: {2: 0, 3: 0, 4: 0, 5: 1, 6: 0, 7: 0, 8: 0, 9: 0, 10: 0, 11: 0, 12: 0}}
  - {metric: warren_on_battery, oid: 1.3.6.1.4.1.705.1.7.3.0, map: &yes {1: 1, 2: 0}}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.705.1.5.9.0, map: *yes}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.705.1.5.10.0, map: *yes}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.705.1.5.11.0, map: *yes}
  - {metric: warren_battery_low, oid: 1.3.6.1.4.1.705.1.5.14.0, map: *yes}
  - {metric: warren_output_load_ratio, oid: 1.3.6.1.4.1.534.1.4.1.0, name: all, scale: 0.01}
  - {metric: warren_output_load_ratio, oid: 1.3.6.1.4.1.705.1.7.2.1.4, scale: 0.01}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.534.1.6.1.0, name: Ambient, match: &measured '^[1-9].*'} # 0 means no sensor
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.705.1.5.7.0, name: Battery, match: *measured}
  - {oid: 1.3.6.1.4.1.534.1.3.4.1.2, name: "Input {index} (V)"}
  - {oid: 1.3.6.1.4.1.534.1.4.4.1.2, name: "Output {index} (V)"}
  - {oid: 1.3.6.1.4.1.534.1.8.2.0, name: Self-test running, match: '^[1-7]$', map: {1: 0, 2: 0, 3: 0, 4: 1, 5: 0, 6: 0, 7: 0}}
components:
  - kind: system
    oid: 1.3.6.1.4.1.534.1.8.2.0
    name: Self-test
    map: {1: unknown, 2: ok, 3: failed, 4: unknown, 5: absent, 6: unknown, 7: unknown} # 4 is in progress, 6 inhibited, 7 scheduled
states:
  - oid: 1.3.6.1.4.1.534.1.4.5.0
    name: output status
    healthy: [3, 5, 6, 7, 8, 9, 10, 12] # 5, on battery, has an alert of its own
    warning: {4: on bypass, 11: on bypass}
    critical: {2: output off}
  - {oid: 1.3.6.1.4.1.705.1.5.15.0, name: charger status, healthy: 2, critical: {1: charger failed}}
  - {oid: 1.3.6.1.4.1.705.1.7.4.0, name: bypass status, healthy: 2, warning: {1: on bypass}}
  - {oid: 1.3.6.1.4.1.705.1.7.7.0, name: outlet status, healthy: 2, critical: {1: output off}}
  - {oid: 1.3.6.1.4.1.705.1.7.10.0, name: load status, healthy: 2, critical: {1: overload}}
  - {oid: 1.3.6.1.4.1.705.1.7.11.0, name: temperature status, healthy: 2, critical: {1: temperature out of range}}
