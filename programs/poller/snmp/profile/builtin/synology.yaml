description: Disks, volumes, fans and power of Synology's NASs
when: [1.3.6.1.4.1.6574.1, 1.3.6.1.4.1.6574.2]
class: storage
strict: true
inventory:
  vendor: Synology
  model: 1.3.6.1.4.1.6574.1.5.1.0
  serial: 1.3.6.1.4.1.6574.1.5.2.0
  firmware: 1.3.6.1.4.1.6574.1.5.3.0
metrics:
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.6574.1.2.0, name: System}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.6574.2.1.1.6, name: 1.3.6.1.4.1.6574.2.1.1.2}
components:
  - {kind: system, oid: 1.3.6.1.4.1.6574.1.1.0, name: System, map: {1: ok, 2: failed}}
  - {kind: power supply, oid: 1.3.6.1.4.1.6574.1.3.0, name: Power supply, map: {1: ok, 2: failed}}
  - {kind: fan, oid: 1.3.6.1.4.1.6574.1.4.1.0, name: System fan, map: {1: ok, 2: failed}}
  - {kind: fan, oid: 1.3.6.1.4.1.6574.1.4.2.0, name: Processor fan, map: {1: ok, 2: failed}}
  - kind: disk # its status, which can be normal while its health is not
    oid: 1.3.6.1.4.1.6574.2.1.1.5
    name: 1.3.6.1.4.1.6574.2.1.1.2
    model: 1.3.6.1.4.1.6574.2.1.1.3
    map: {1: ok, 2: ok, 3: ok, 4: failed, 5: failed, 6: failed}
  - kind: disk
    oid: 1.3.6.1.4.1.6574.2.1.1.13
    name: 1.3.6.1.4.1.6574.2.1.1.2
    map: {1: ok, 2: warning, 3: failed, 4: failed}
  - kind: array # 2 is a repair, 11 degraded, 12 crashed; the others are routine work
    oid: 1.3.6.1.4.1.6574.3.1.1.3
    name: 1.3.6.1.4.1.6574.3.1.1.2
    map: {1: ok, 2: warning, 3: ok, 4: ok, 5: ok, 6: ok, 7: ok, 8: ok, 9: ok, 10: ok, 11: failed, 12: failed,
      13: ok, 14: ok, 15: ok, 16: ok, 17: ok, 18: ok, 19: ok, 20: ok}
