// Package subnet makes the Linux kernel forward packets between the tunnel and a gateway's LANs and
// uplink.
//
//	member -> tunnel -> virtual to real destination -> masquerade -> LAN host
//	member <- tunnel <- real to virtual source <- source check <- LAN host
//
// A Forwarder keeps three things in line with a gateway.Plan: the nftables table "inet warren", the
// forwarding sysctls, and a route for each virtual prefix, which lets the gateway's own programs
// reach that prefix. The table is loaded before forwarding is turned on, and removed after
// forwarding is turned off. If another program removes any of the three, the Forwarder restores it.
// Run undoes all its changes when it ends, and begins by undoing those that a killed process left
// behind.
//
// Forwarding is turned on as narrowly as possible. For IPv4 it is turned on for single interfaces.
// For IPv6 it is turned on for "all", and each interface is then set back to host mode. The table
// drops any other traffic that these settings would route, unless somebody else turns on forwarding
// for the whole machine. A journal file, written before the sysctls change, lists the settings to
// undo if the process is killed.
//
// AnswerDirectly runs on a machine that uses an exit, and keeps the answers of that machine's UDP
// servers out of the tunnel. A routing rule cannot tell an answer from a new flow, so an nftables
// table remembers who asked. A rule that matched the listening ports would also let the flows that
// those sockets start bypass the exit.
//
// The package does not enforce the policy, because the tunnel's filter has already done so. It
// never edits another firewall. If a firewall blocks forwarding, Status lists the commands that
// open it. CommandsToOpen lists such commands for the ports of any member.
package subnet
