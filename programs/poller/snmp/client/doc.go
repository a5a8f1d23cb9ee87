// Package client reads scalars and tables from an SNMP agent, on top of gosnmp.
//
// It adds the workarounds that real agents need:
//   - Several columns share one GETBULK request.
//   - A request that times out, is too big or gets a malformed reply is repeated for fewer values.
//   - A walk ends when the agent repeats an OID, or when the table outgrows its limits.
//   - The values that were read before an error are returned together with the error.
//   - Padding after a reply is ignored.
//   - A value that cannot be decoded is dropped, and the other values of the reply are kept.
//
// OIDs are written with a leading dot, and indexes without one.
package client
