# The newer cards answer the tables below 26, and most of the older ones below 12 too.
description: Load, power supplies and temperatures of APC's rack PDUs (PowerNet-MIB)
when: [1.3.6.1.4.1.318.1.1.12, 1.3.6.1.4.1.318.1.1.26]
class: pdu
strict: true
inventory:
  vendor: APC
  model: 1.3.6.1.4.1.318.1.1.12.1.5.0
  firmware: 1.3.6.1.4.1.318.1.1.12.1.3.0
  serial: 1.3.6.1.4.1.318.1.1.12.1.6.0
metrics:
  - {metric: warren_power_watts, oid: 1.3.6.1.4.1.318.1.1.12.1.16.0}
  - {metric: warren_power_watts, oid: 1.3.6.1.4.1.318.1.1.26.4.3.1.5, scale: 10}
  - {oid: 1.3.6.1.4.1.318.1.1.26.6.3.1.5, name: "Phase {index} (A)", scale: 0.1, match: &measured '^\d+$'} # -1 means no meter
  - {oid: 1.3.6.1.4.1.318.1.1.26.8.3.1.5, name: "Bank {index} (A)", scale: 0.1, match: *measured}
  - {oid: &load 1.3.6.1.4.1.318.1.1.12.2.3.1.1.2, name: "Phase {index} (A)", scale: 0.1, where: {oid: 1.3.6.1.4.1.318.1.1.12.2.3.1.1.4, match: '^[1-9]'}}
  - {oid: *load, name: "Bank {1.3.6.1.4.1.318.1.1.12.2.3.1.1.5} (A)", scale: 0.1, where: {oid: 1.3.6.1.4.1.318.1.1.12.2.3.1.1.4, match: '^0$'}}
  - metric: warren_sensor_celsius
    oid: 1.3.6.1.4.1.318.1.1.26.10.2.2.1.8
    name: Sensor {index}
    scale: 0.1
    where: {oid: 1.3.6.1.4.1.318.1.1.26.10.2.2.1.6, match: ^2$} # it is connected
components:
  - {kind: power supply, oid: 1.3.6.1.4.1.318.1.1.12.4.1.1.0, name: Power supply 1, map: {1: ok, 2: failed}}
  - {kind: power supply, oid: 1.3.6.1.4.1.318.1.1.12.4.1.2.0, name: Power supply 2, map: &supply {1: ok, 2: failed, 3: absent}}
  - {kind: power supply, oid: 1.3.6.1.4.1.318.1.1.26.4.3.1.13, name: Power supply 1, map: *supply}
  - {kind: power supply, oid: 1.3.6.1.4.1.318.1.1.26.4.3.1.14, name: Power supply 2, map: *supply}
  - {kind: temperature, oid: 1.3.6.1.4.1.318.1.1.26.10.2.2.1.9, name: "Sensor {index}", map: {1: absent, 2: failed, 3: warning, 4: ok, 5: warning, 6: failed}}
states: # a low load is healthy
  - {oid: 1.3.6.1.4.1.318.1.1.12.2.3.1.1.3, name: "Phase or bank {index}", healthy: [1, 2], warning: &near {3: near overload}, critical: &over {4: overload}}
  - {oid: 1.3.6.1.4.1.318.1.1.26.4.3.1.4, name: "PDU {index}", healthy: [1, 2, 5], warning: *near, critical: *over} # 5 means no meter
  - {oid: 1.3.6.1.4.1.318.1.1.26.6.3.1.4, name: "Phase {index}", healthy: [1, 2], warning: *near, critical: *over}
  - {oid: 1.3.6.1.4.1.318.1.1.26.8.3.1.4, name: "Bank {index}", healthy: [1, 2], warning: *near, critical: *over}
