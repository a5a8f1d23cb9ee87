description: Supplies, pages and faults of printers (Printer-MIB)
when: [1.3.6.1.2.1.43, 1.3.6.1.2.1.25.3.5.1.2]
class: printer
reader: printer
