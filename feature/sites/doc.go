// Package sites is the feature for what runs no node: the LANs behind gateways, adopted
// hosts, stock WireGuard clients, exits, and the DNS names of them all.
//
//	admin: edit --> signed records --> plan --+--> gateway: forwarding, LAN checks, clients
//	                                          +--> every member: routes, fail-over, names
//
// The mechanisms are in package gateway. Any member may become a gateway while it runs,
// so all parts run everywhere and do nothing until the plan gives them work. A gateway
// is believed only about its own LANs and clients.
package sites
