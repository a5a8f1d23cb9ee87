# Each series of models has its own number in place of the *. The MIB does not tell the health
# of disks or volumes.
description: Disks, volumes, fan and temperatures of Western Digital's NASs
when: 1.3.6.1.4.1.5127.1.1.1.*
class: storage
strict: true
inventory:
  vendor: Western Digital
  firmware: {oid: 1.3.6.1.4.1.5127.1.1.1.*.1.2.0, match: '^\S+'}
metrics:
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.5127.1.1.1.*.1.7.0, name: System, match: 'Centigrade:\s*(\d+)'}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.5127.1.1.1.*.1.10.1.5, name: "Disk {index}", match: 'Centigrade:\s*(\d+)'}
components:
  - {kind: fan, oid: 1.3.6.1.4.1.5127.1.1.1.*.1.8.0, name: Fan, match: '^(?:fan\d+: *(running) *)+$|^(.+)', map: {running: ok}, detail: 1.3.6.1.4.1.5127.1.1.1.*.1.8.0}
  - {kind: array, oid: 1.3.6.1.4.1.5127.1.1.1.*.1.9.1.2, name: 1.3.6.1.4.1.5127.1.1.1.*.1.9.1.2, detail: 1.3.6.1.4.1.5127.1.1.1.*.1.9.1.4}
  - kind: disk
    oid: 1.3.6.1.4.1.5127.1.1.1.*.1.10.1.3
    name: Disk {index}
    model: 1.3.6.1.4.1.5127.1.1.1.*.1.10.1.3
    serial: 1.3.6.1.4.1.5127.1.1.1.*.1.10.1.4
