description: Serial number, fans and power supplies of Foundry's, Brocade's and Ruckus's switches
when: 1.3.6.1.4.1.1991.1.1.1
class: switch
strict: true
inventory:
  model: {oid: 1.3.6.1.2.1.1.1.0, match: 'Inc\. (?:Stacking System )?([^,]+),'}
  firmware: {oid: 1.3.6.1.2.1.1.1.0, match: 'IronWare Version (\S+)'}
  serial: 1.3.6.1.4.1.1991.1.1.1.1.2.0
components:
  - {kind: power supply, oid: 1.3.6.1.4.1.1991.1.1.1.2.1.1.3, map: {1: absent, 2: ok, 3: failed}}
  - {kind: fan, oid: 1.3.6.1.4.1.1991.1.1.1.3.1.1.3, map: {1: absent, 2: ok, 3: failed}}
