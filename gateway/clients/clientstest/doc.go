// Package clientstest provides a fake stock WireGuard client for tests. Unlike a real client, it
// can run without root, use another clock, or be one of 500 in a process.
package clientstest
