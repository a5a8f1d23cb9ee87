// Package winfacts interprets the values that Windows reports about its version, services,
// firewall, virus scanners and event log.
//
// It makes no system calls, so its tests run on every system. Only the Windows build links it.
package winfacts
