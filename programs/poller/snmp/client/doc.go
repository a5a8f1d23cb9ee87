// Package client reads scalars and tables from an SNMP agent, on top of gosnmp.
//
// It adds what real agents need. Several columns share one GETBULK. A request that times out, is
// too big or gets a malformed reply is repeated for fewer values. A walk ends when an OID comes a
// second time, and when a table outgrows its limits. Whatever was read before an error is returned
// with the error. Padding after a reply is ignored, and a value that cannot be decoded does not
// lose the other values.
//
// OIDs are written with a leading dot, and indexes without one.
package client
