// Package dns is the kind of source that asks a DNS server, which is the target.
//
// With a query, the server is online while it gives a record of the type asked for, and every
// record that is expected. Without a query it is asked for the root's name servers, and any answer
// counts, since a server may rightly refuse that question.
package dns
