// Package export writes a table of the register as CSV or as a workbook.
//
// The columns are id, customer, the table's fields and then its extra fields. Importing an exported
// file changes nothing. Each line identifies its row by the ID, and a link includes its target's ID
// wherever the name alone would not identify the target.
package export
