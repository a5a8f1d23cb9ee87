// Package dns is the kind of source that queries a DNS server. The source's target is the server.
//
// If the option "query" is set, the server is online while its answer has a record of the requested
// type, and all the records that the option "expect" lists. Otherwise the server is asked for the
// root's name servers, and any answer counts, since a server may rightly refuse that question.
package dns
