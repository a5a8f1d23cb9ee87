// Package sheet reads and writes tables in the files that people exchange: CSV and xlsx.
//
// Read detects the format, the encoding and the separator from the bytes. It returns lines of
// cells, with the line numbers that a person sees in the file. It does not know what a column means
// or which line has the headings. It refuses a file that it cannot read as a whole, and says what
// to do; it never returns a part of a file.
//
// Time and memory are linear in the number of cells that are not empty, and the limits bound that
// number.
package sheet
