// Command poller polls devices that run no agent. A node runs it as a child process as long as any
// source names that node as a poller. The node gives it verified sources with their secrets, and
// puts the program's reports into the node's outbox.
//
// The program is a Go module of its own, so that its libraries cost other machines nothing. Each
// kind of source has a package that provides a kind.Kind, and one line in kinds.go.
package main
