description: Model and firmware of Ubiquiti's UniFi devices
sys-descr: '^(Ubiquiti UniFi |UBNT )?(UAP|U[67]|U-LTE|UK-Ultra|US[WLP]?|USXG|UD[MRW]|U[CX]G)(\b|\d|PRO)'
inventory:
  vendor: Ubiquiti
  model: {oid: 1.3.6.1.2.1.1.1.0, match: '^(?:Ubiquiti UniFi |UBNT )?([^ ,]+)'}
  firmware: {oid: 1.3.6.1.2.1.1.1.0, match: ' v?(\d+(?:\.\d+){2,})'}
