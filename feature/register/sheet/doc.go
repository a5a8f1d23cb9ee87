// Package sheet reads and writes tables in the files that people exchange: CSV and xlsx.
//
// Read detects the format, the encoding and the separator from the file's bytes. It returns lines
// of cells, with the line numbers that a person sees in the file. It does not know what a column
// means or which line has the headings. Read never returns part of a file: if it cannot read the
// whole file, it returns an error that tells the user what to do.
//
// Reading takes time and memory in proportion to the number of non-empty cells, which limits such
// as MaxCells bound.
package sheet
