description: Temperatures, fans and other sensors (CISCO-ENTITY-SENSOR-MIB)
when: 1.3.6.1.4.1.9.9.91.1.1.1.1
reader: cisco-sensors
