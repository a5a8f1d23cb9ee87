description: Model, serial number and firmware of APC's newer rack PDUs (PowerNet-MIB)
when: 1.3.6.1.4.1.318.1.1.26.2
inventory:
  model: 1.3.6.1.4.1.318.1.1.26.2.1.8
  firmware: 1.3.6.1.4.1.318.1.1.26.2.1.6
  serial: 1.3.6.1.4.1.318.1.1.26.2.1.9
