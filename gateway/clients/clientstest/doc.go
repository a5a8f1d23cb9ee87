// Package clientstest has a fake stock WireGuard client, for what a real one cannot do in
// a test: run without root, have another clock, or be one of 500 in a process.
package clientstest
