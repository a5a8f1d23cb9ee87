// Package embedded runs the programs that the warren binary carries in compressed form. Each
// program is a Go module of its own, so that its libraries cost a machine nothing until it runs.
//
// A program runs from memory or, if the system forbids that, from a file in its folder. It dies
// with its node, so that it cannot keep its folder locked when the node starts again. The node and
// the program talk over Unix sockets in that folder. Package internal/child is the program's side
// of this.
//
// The small build of warren carries only the hash of each program. It fetches the program from the
// controllers' package stores, keeps it in the state folder, and checks the hash at every start.
package embedded
