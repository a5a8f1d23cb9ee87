// Package kind is the contract between the poller program and a kind of source.
//
//	Kind.Open(Source) ──> Prober ── Poll(Reading), once in each interval ──> report
//
// A kind reaches the network only through its Source's Dialer, which connects to the host that
// the source names and to nothing else. Package kindtest holds a kind to the contract.
package kind
