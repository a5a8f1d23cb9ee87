// Package snmp is the kind of source that polls switches, printers, UPSs and storage by SNMP.
//
//	greet the agent ──> read the system group ──> choose profiles (seldom) ──> read each profile
//
// A device is online if its agent answers the greeting. Each profile then gets a share of the
// time that is left, so that a slow table loses only its own profile, which is reported as
// unread and read last the next time.
//
// Package profile has the format of profiles and the built-in ones, package mib turns what they
// name into a reading, and package client talks to the agent.
package snmp
