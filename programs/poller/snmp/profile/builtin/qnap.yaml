description: Disks, volumes, fans and power of QNAP's NASs (NAS-MIB)
when: 1.3.6.1.4.1.24681.1
class: storage
strict: true
inventory:
  vendor: QNAP
  model: 1.3.6.1.4.1.24681.1.2.12.0
  serial: 1.3.6.1.4.1.24681.1.4.1.1.1.1.1.2.1.4
metrics:
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.24681.1.2.5.0, name: Processor, match: '^(\d+) C'}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.24681.1.2.6.0, name: System, match: '^(\d+) C'}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.24681.1.4.1.1.1.1.5.2.1.6, name: "Disk {1.3.6.1.4.1.24681.1.4.1.1.1.1.5.2.1.2}", match: '^[1-9].*'}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.24681.1.2.11.1.3, name: "Disk {index}", match: '^(\d+) C'}
  - {metric: warren_fan_rpm, oid: 1.3.6.1.4.1.24681.1.4.1.1.1.1.2.2.1.5, name: "Fan {index}"}
  - {metric: warren_fan_rpm, oid: 1.3.6.1.4.1.24681.1.2.15.1.3, name: "Fan {index}", match: '^(\d+) RPM'}
components:
  - kind: disk
    oid: 1.3.6.1.4.1.24681.1.2.11.1.4
    name: Disk {index}
    model: 1.3.6.1.4.1.24681.1.2.11.1.5
    map: {0: ok, -5: absent, -6: failed, -9: failed}
  - kind: disk
    oid: 1.3.6.1.4.1.24681.1.2.11.1.7
    name: Disk {index}
    match: ^\D+$|^\S+$ # a state is words, or one code
    map: {good: ok, normal: ok, warning: warning, abnormal: failed, error: failed, "--": absent}
  - kind: disk
    oid: 1.3.6.1.4.1.24681.1.4.1.1.1.1.5.2.1.5
    name: Disk {1.3.6.1.4.1.24681.1.4.1.1.1.1.5.2.1.2}
    model: 1.3.6.1.4.1.24681.1.4.1.1.1.1.5.2.1.8
    map: {0: ok, 1: warning, 2: failed, -1: failed}
  - kind: array
    oid: 1.3.6.1.4.1.24681.1.2.17.1.6
    name: Volume {index}
    detail: 1.3.6.1.4.1.24681.1.2.17.1.2
    match: (?i)^.*(degraded|rebuilding|not active)|^(ready|synchronizing|scrubbing|migrating|expanding)|^(\D+|\S+)$
    map: {ready: ok, synchronizing: ok, scrubbing: ok, migrating: ok, expanding: ok, rebuilding: warning, degraded: failed, not active: failed}
  - {kind: fan, oid: 1.3.6.1.4.1.24681.1.4.1.1.1.1.2.2.1.4, name: "Fan {index}", map: {0: ok, -1: failed}}
  - {kind: power supply, oid: 1.3.6.1.4.1.24681.1.4.1.1.1.1.3.2.1.4, name: "Power supply {index}", map: {0: ok, -1: failed}}
