// Package macfacts parses the output of macOS's programs for package inventory.
//
// Each Parse function takes the standard output of one program, which its comment names. Output in
// an unknown format gives an error, never an empty or healthy result. The sample outputs in the
// tests were written by a language model; none was captured from a Mac.
//
// The package starts no program, and works on every system.
package macfacts
