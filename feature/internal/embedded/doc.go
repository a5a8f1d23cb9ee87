// Package embedded runs a program that this binary carries compressed. Such a program is a
// Go module of its own, so that its libraries cost a machine nothing until it runs.
//
// It runs from memory, or from its folder where that is forbidden. It dies with its
// node, so that it never holds its folder against the next start. The two talk over Unix
// sockets in that folder. Package internal/child is the program's side.
//
// The small build carries only the hash of each program. It fetches the program from the
// controllers' stores of packages, keeps it in the state folder, and checks it at every start.
package embedded
