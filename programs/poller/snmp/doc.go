// Package snmp is the kind of source that polls switches, printers, UPSs and storage by SNMP.
//
//	greet the agent ──> read the system group ──> choose profiles (seldom) ──> read each profile
//
// A device is online if its agent answers the greeting, which is a request for its uptime. Each
// profile then gets a share of the remaining time, so that a slow table does not cost the other
// profiles their readings. A profile that runs out of time is reported as unread, and is read last
// in the next poll.
//
// Package profile defines the format of profiles and holds the built-in ones. Package mib turns the
// values that the profiles name into a reading. Package client talks to the agent.
package snmp
