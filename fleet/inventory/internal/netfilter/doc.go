// Package netfilter decides from the rules of nftables or iptables whether the machine refuses a
// stranger's connection to an unused port. A stranger is a remote host that the rules do not single
// out. The package follows the first packet of such a connection through the chains, as the kernel
// would.
//
// A stranger's packet has no mark, comes through no tunnel, and has no known hardware address. Some
// conditions cannot be decided from the rules, such as a rate limit or a match that the package
// does not know. Then both outcomes are followed, and the packet counts as refused only if it is
// refused in both.
//
// The package reads no file and runs no program.
package netfilter
