// Package snmptest runs SNMP agents for tests, on free loopback ports. It offers Debian's snmpd and
// snmpsim, and a fake agent for the faults that those two programs cannot reproduce.
package snmptest
