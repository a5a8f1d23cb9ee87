description: Model, serial number and firmware of the chassis (ENTITY-MIB)
when: 1.3.6.1.2.1.47.1.1.1.1
reader: entity
