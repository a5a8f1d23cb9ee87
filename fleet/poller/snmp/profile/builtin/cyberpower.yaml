description: Battery and load of CyberPower's UPSs (CPS-MIB)
when: 1.3.6.1.4.1.3808.1.1.1.2
class: ups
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
