description: Version and packet filter of pfSense
sys-descr: ^pfSense
class: firewall
inventory:
  vendor: Netgate
  model: pfSense
  firmware: {oid: 1.3.6.1.2.1.1.1.0, match: '\s(\d+\.\d+[\d.]*-[A-Z]\S*)'}
metrics:
  - {oid: 1.3.6.1.4.1.12325.1.200.1.3.1.0, name: States}
  - {oid: 1.3.6.1.4.1.12325.1.200.1.5.1.0, name: Limit of states}
states:
  - {oid: 1.3.6.1.4.1.12325.1.200.1.1.1.0, name: packet filter status, healthy: 1, critical: {0: packet filter off, 2: packet filter off}}
