description: Disks and arrays of QNAP's NASs with QTS 5 or QuTS hero
when: 1.3.6.1.4.1.55062.*
class: storage
strict: true
inventory:
  vendor: QNAP
  model: 1.3.6.1.4.1.55062.*.12.3.0
  serial: 1.3.6.1.4.1.55062.*.12.5.0
  firmware: 1.3.6.1.4.1.55062.*.12.6.0
metrics:
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.55062.*.10.2.1.8, name: "Disk {1.3.6.1.4.1.55062.*.10.2.1.2}", match: '^[1-9].*'}
components:
  - kind: disk
    oid: 1.3.6.1.4.1.55062.*.10.2.1.7
    name: Disk {1.3.6.1.4.1.55062.*.10.2.1.2}
    model: 1.3.6.1.4.1.55062.*.10.2.1.4
    serial: 1.3.6.1.4.1.55062.*.10.2.1.5
    match: ^\D+$|^\S+$ # a state is words, or one code
    map: {good: ok, normal: ok, ready: ok, warning: warning, abnormal: failed, error: failed, "--": absent}
  - kind: array
    oid: 1.3.6.1.4.1.55062.*.10.5.1.4
    name: RAID group {1.3.6.1.4.1.55062.*.10.5.1.2}
    match: (?i)^.*(degraded|rebuilding|not active)|^(ready|synchronizing|scrubbing|migrating|expanding)|^(\D+|\S+)$
    map: {ready: ok, synchronizing: ok, scrubbing: ok, migrating: ok, expanding: ok, rebuilding: warning, degraded: failed, not active: failed}
