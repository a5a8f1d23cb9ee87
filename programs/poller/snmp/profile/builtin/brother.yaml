description: Model, serial number and firmware of Brother's printers
when: 1.3.6.1.4.1.2435.2.3.9
class: printer
inventory:
  vendor: Brother
  model: {oid: 1.3.6.1.4.1.2435.2.3.9.1.1.7.0, match: 'MDL:([^;]+)'}
  serial: 1.3.6.1.4.1.2435.2.3.9.4.2.1.5.5.1.0
  firmware: 1.3.6.1.4.1.2435.2.3.9.4.2.1.5.5.17.0
