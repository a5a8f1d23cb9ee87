description: Battery and load of APC's UPSs (PowerNet-MIB)
when: [1.3.6.1.4.1.318.1.1.1.2, 1.3.6.1.4.1.318.1.1.1.4]
class: ups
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
  - {oid: 1.3.6.1.4.1.318.1.1.1.7.2.3.0, name: Self-test running, map: {1: 0, 2: 0, 3: 0, 4: 1}}
components:
  - {kind: system, oid: 1.3.6.1.4.1.318.1.1.1.7.2.3.0, name: Self-test, map: {1: ok, 2: failed}}
