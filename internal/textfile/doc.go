// Package textfile turns the bytes of a file into UTF-8. A byte order mark decides the encoding, and
// a file without one is UTF-8. Line ends stay as they are. The package does no I/O.
package textfile
