// Package server holds what the kinds redfish and ipmi share: how the parts, the power and the
// event log of a server are reported, and how often a refused login is tried again.
package server
