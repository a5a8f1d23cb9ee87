description: Neighbours (LLDP-MIB)
when: [1.0.8802.1.1.2.1.3, 1.0.8802.1.1.2.1.4]
reader: lldp
