// Package kind is the contract between the poller program and a kind of source.
//
//	Kind.Open(Source) ──> Prober ── Poll(Reading), once in each interval ──> report
//
// A kind reaches the network only through its Source's Dialer, which connects to the host that the
// source names and to nothing else. Most sources are one device. A broker or an account has a
// device set, the sensors or VMs behind it, and its Prober implements DeviceSet. Package kindtest
// checks that a kind keeps this contract.
package kind
