description: Firmware, temperatures, fans and power supplies of MikroTik's routers and switches
object-id: 1.3.6.1.4.1.14988
strict: true
inventory:
  vendor: MikroTik
  model: {oid: 1.3.6.1.2.1.1.1.0, match: '^RouterOS (.+)|^(\S+) SwOS'}
  serial: 1.3.6.1.4.1.14988.1.1.7.3.0
  firmware: 1.3.6.1.4.1.14988.1.1.4.4.0
metrics: # RouterOS 7 has a table of gauges with their units, and RouterOS 6 scalars
  - {metric: warren_sensor_celsius, oid: &gauge 1.3.6.1.4.1.14988.1.1.3.100.1.3, name: &name 1.3.6.1.4.1.14988.1.1.3.100.1.2, where: {oid: &unit 1.3.6.1.4.1.14988.1.1.3.100.1.4, match: ^1$}}
  - {metric: warren_fan_rpm, oid: *gauge, name: *name, where: {oid: *unit, match: ^2$}}
  - {oid: *gauge, name: "{1.3.6.1.4.1.14988.1.1.3.100.1.2} (V)", where: {oid: *unit, match: ^3$}, scale: 0.1}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.14988.1.1.3.10.0, name: temperature, scale: 0.1}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.14988.1.1.3.11.0, name: cpu-temperature, scale: 0.1}
  - {metric: warren_fan_rpm, oid: 1.3.6.1.4.1.14988.1.1.3.17.0, name: fan1-speed}
  - {metric: warren_fan_rpm, oid: 1.3.6.1.4.1.14988.1.1.3.18.0, name: fan2-speed}
  - {oid: 1.3.6.1.4.1.14988.1.1.3.8.0, name: voltage (V), scale: 0.1}
components:
  - {kind: system, oid: *gauge, name: *name, where: {oid: *unit, match: ^6$}, map: {0: ok, 1: failed}}
  - {kind: system, oid: 1.3.6.1.4.1.14988.1.1.3.15.0, name: psu1-state, map: {1: ok, 0: failed}}
  - {kind: system, oid: 1.3.6.1.4.1.14988.1.1.3.16.0, name: psu2-state, map: {1: ok, 0: failed}}
