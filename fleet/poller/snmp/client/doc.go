// Package client reads scalars and tables from an SNMP agent, on top of gosnmp.
//
// It adds what real agents need. Several columns share one GETBULK. A request that times out,
// is too big or gets a malformed reply is repeated for fewer values. A walk ends where an OID
// comes again and where a table outgrows its limits. Whatever was read before an error is
// returned with the error. Padding after a reply, and a value that cannot be decoded,
// lose nothing else.
//
// OIDs are written with a leading dot, and indexes without one.
package client
