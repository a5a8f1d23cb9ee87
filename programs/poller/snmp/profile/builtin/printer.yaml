description: Supplies, pages and faults of printers (Printer-MIB)
when: 1.3.6.1.2.1.43
class: printer
reader: printer
