description: Temperatures, fans and other sensors (ENTITY-SENSOR-MIB)
when: 1.3.6.1.2.1.99.1.1.1
reader: sensors
