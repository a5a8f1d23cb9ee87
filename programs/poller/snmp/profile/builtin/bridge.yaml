description: The MAC addresses behind each port (BRIDGE-MIB and Q-BRIDGE-MIB)
when: [1.3.6.1.2.1.17.1.4.1.2, 1.3.6.1.2.1.17.4.3.1.2, 1.3.6.1.2.1.17.7.1.2.2.1.2]
reader: bridge
