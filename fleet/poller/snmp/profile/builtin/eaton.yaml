description: Battery and load of Eaton's and MGE's UPSs (XUPS-MIB and MG-SNMP-UPS-MIB)
when: [1.3.6.1.4.1.534.1.2, 1.3.6.1.4.1.705.1.5]
class: ups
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
  - {metric: warren_on_battery, oid: 1.3.6.1.4.1.534.1.4.5.0, map: {2: 0, 3: 0, 4: 0, 5: 1, 6: 0, 7: 0, 8: 0, 9: 0, 10: 0}}
  - {metric: warren_on_battery, oid: 1.3.6.1.4.1.705.1.7.3.0, map: &yes {1: 1, 2: 0}}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.705.1.5.9.0, map: *yes}
  - {metric: warren_battery_bad, oid: 1.3.6.1.4.1.705.1.5.11.0, map: *yes}
  - {metric: warren_battery_low, oid: 1.3.6.1.4.1.705.1.5.14.0, map: *yes}
  - {metric: warren_output_load_ratio, oid: 1.3.6.1.4.1.534.1.4.1.0, name: all, scale: 0.01}
