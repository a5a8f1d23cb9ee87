// Package snmptest runs SNMP agents for tests, on free ports of loopback: Debian's snmpd and
// snmpsim, and a fake for the faults that these two cannot be made to have.
package snmptest
