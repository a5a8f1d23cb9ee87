// Package snmp is the kind of source that polls switches, printers, UPSs and storage by SNMP.
//
//	greet the agent ──> read the system group ──> choose profiles (seldom) ──> read each profile
//
// A device is online if its agent answers the greeting, a request for its uptime. Each profile then
// gets a share of the time that is left, so that a slow table loses only its own profile. That
// profile is reported as unread, and is read last in the next poll.
//
// Package profile defines the format of profiles and holds the built-in ones, package mib turns the
// values that they name into a reading, and package client talks to the agent.
package snmp
