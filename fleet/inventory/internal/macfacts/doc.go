// Package macfacts parses what the programs of macOS print, for package inventory.
//
// Each Parse function takes the standard output of one program, which its comment names.
// Output in a form that it does not know is an error, and never an empty or healthy reading.
// The samples in the tests were written by a model; none was captured from a Mac.
//
// The package starts no program, and works on every system.
package macfacts
