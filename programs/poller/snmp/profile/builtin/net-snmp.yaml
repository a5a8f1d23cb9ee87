description: Load, and the temperatures and fans of lm-sensors (Net-SNMP)
when: [1.3.6.1.4.1.2021.10.1.5, 1.3.6.1.4.1.2021.13.16]
metrics:
  - {metric: warren_load1, oid: 1.3.6.1.4.1.2021.10.1.5.1, scale: 0.01}
  - {metric: warren_load5, oid: 1.3.6.1.4.1.2021.10.1.5.2, scale: 0.01}
  - {metric: warren_load15, oid: 1.3.6.1.4.1.2021.10.1.5.3, scale: 0.01}
  - {metric: warren_sensor_celsius, oid: 1.3.6.1.4.1.2021.13.16.2.1.3, name: 1.3.6.1.4.1.2021.13.16.2.1.2, scale: 0.001}
  - {metric: warren_fan_rpm, oid: 1.3.6.1.4.1.2021.13.16.3.1.3, name: 1.3.6.1.4.1.2021.13.16.3.1.2}
