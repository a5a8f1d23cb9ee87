description: Processors, memory and file systems (HOST-RESOURCES-MIB)
when: [1.3.6.1.2.1.25.2.3.1, 1.3.6.1.2.1.25.3.3.1.2]
reader: host
