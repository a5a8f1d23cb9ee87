description: The device's own IP addresses (IP-MIB)
when: [1.3.6.1.2.1.4.20.1.2, 1.3.6.1.2.1.4.34.1.3]
reader: addresses
