// Package subnet has the Linux kernel forward between the tunnel and a gateway's
// LANs and uplink.
//
//	member -> tunnel -> virtual to own address -> masquerade -> LAN host
//	member <- tunnel <- own to virtual source <- source check <- LAN host
//
// It keeps three things in line with a gateway.Plan: the nftables table "inet
// warren", the forwarding sysctls, and a route for each virtual prefix, by which the
// gateway's own programs reach it. The table is loaded before forwarding is turned
// on and removed after it is turned off. What other programs remove is restored.
// Run undoes everything when it ends, and begins by undoing what a killed process left.
//
// Forwarding is turned on narrowly: for IPv4 by interface, for IPv6 by "all" with each
// interface set back to a host. The table drops whatever else that would route, until
// somebody turns on forwarding for the whole machine. A journal, written first, says
// what to undo after a kill.
//
// AnswerDirectly is for the other end of an exit: it keeps the answers of that machine's
// UDP servers out of the tunnel. A routing rule cannot tell an answer from a new flow, so
// a table remembers who asked. A rule for listening ports would also lead those sockets'
// own flows around the exit.
//
// It does not enforce the policy, which the tunnel's filter has done, and it never
// edits another firewall: Status says what to type where one is in the way, and
// CommandsToOpen does so for the ports of any member.
package subnet
