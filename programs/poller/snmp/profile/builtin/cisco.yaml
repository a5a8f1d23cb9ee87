description: Processor, temperatures, fans and power supplies of Cisco's switches and routers
when: [1.3.6.1.4.1.9.9.13.1, 1.3.6.1.4.1.9.9.109.1.1.1.1.7]
strict: true
metrics:
  - {metric: warren_cpu_used_ratio, oid: 1.3.6.1.4.1.9.9.109.1.1.1.1.7, scale: 0.01}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.9.9.13.1.3.1.3, name: "Sensor {index}"}
components: # Cisco writes the state into the descriptions, so they would not last as names
  - kind: temperature
    oid: 1.3.6.1.4.1.9.9.13.1.3.1.6
    name: Sensor {index}
    detail: 1.3.6.1.4.1.9.9.13.1.3.1.2
    map: &states {1: ok, 2: warning, 3: failed, 4: failed, 5: absent, 6: failed}
  - {kind: fan, oid: 1.3.6.1.4.1.9.9.13.1.4.1.3, detail: 1.3.6.1.4.1.9.9.13.1.4.1.2, map: *states}
  - {kind: power supply, oid: 1.3.6.1.4.1.9.9.13.1.5.1.3, detail: 1.3.6.1.4.1.9.9.13.1.5.1.2, map: *states}
