// Package main is the warren command: words in, words out.
//
// Each command has a file of its name, and a large one has further files that begin with that
// name. Code that commands share is in root.go, print.go, text.go, lists.go and times.go.
//
// A command reads its flags and calls this machine's node through node/client, or works on the
// state folder if it needs no node. It prints data to stdout and everything else to stderr, and
// leaves the exit code to package fault. It imports no subsystem.
package main
