// Package server holds the code that the kinds redfish and ipmi share. It reports the parts, the
// power and the event log of a physical server, and spaces out attempts after a refused login.
package server
