// Command poller polls devices that run no agent. A node starts it while a source names
// that node as a poller, gives it verified sources with their secrets, and puts its reports
// into the outbox.
//
// It is a module of its own, so that its libraries cost other machines nothing. Each kind of
// source is a package that implements kind.Kind, and one line in kinds.go.
package main
