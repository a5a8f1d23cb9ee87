description: Power over Ethernet (POWER-ETHERNET-MIB)
when: 1.3.6.1.2.1.105.1
reader: poe
