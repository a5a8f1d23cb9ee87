description: Processor, fans and power supplies of HP's ProCurve and Aruba's switches
object-id: 1.3.6.1.4.1.11.2.3.7.11
class: switch
strict: true
inventory:
  model: {oid: 1.3.6.1.2.1.1.1.0, match: '^(.+?), revision'} # the entity table has only the part number
  firmware: {oid: 1.3.6.1.2.1.1.1.0, match: 'revision ([^ ,]+)'}
metrics:
  - {metric: warren_cpu_used_ratio, oid: 1.3.6.1.4.1.11.2.14.11.5.1.9.6.1.0, scale: 0.01}
components:
  - kind: system
    oid: 1.3.6.1.4.1.11.2.14.11.1.2.6.1.4
    name: 1.3.6.1.4.1.11.2.14.11.1.2.6.1.7
    map: {2: failed, 3: warning, 4: ok, 5: absent}
