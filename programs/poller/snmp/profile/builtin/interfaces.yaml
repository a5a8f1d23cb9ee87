description: Ports with their state, traffic and errors (IF-MIB)
when: [1.3.6.1.2.1.2.2.1, 1.3.6.1.2.1.31.1.1.1]
reader: interfaces
