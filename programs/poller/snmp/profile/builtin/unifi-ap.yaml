description: Model, firmware, clients and radios of Ubiquiti's UniFi access points
when: 1.3.6.1.4.1.41112.1.6
inventory:
  vendor: Ubiquiti
  model: 1.3.6.1.4.1.41112.1.6.3.3.0
  firmware: 1.3.6.1.4.1.41112.1.6.3.6.0
metrics:
  - {oid: 1.3.6.1.4.1.41112.1.6.1.2.1.8, name: "Clients of {1.3.6.1.4.1.41112.1.6.1.2.1.7}"}
  - {oid: 1.3.6.1.4.1.41112.1.6.1.1.1.6, name: "Channel use of {1.3.6.1.4.1.41112.1.6.1.1.1.2} (%)"}
