// Package netfilter tells from the rules of nftables or iptables whether the machine refuses a
// stranger's connection to an unused port. It follows the first packet of such a connection through
// the chains, as the kernel would.
//
// A stranger has no mark, no tunnel and no known hardware address. Where a condition cannot be
// decided from the rules, such as a rate limit or a match that the package does not know, both ways
// are followed, and the packet is refused only if it is on both.
//
// The package reads no file and runs no program.
package netfilter
