// Package sites is the feature for equipment that runs no node: the LANs behind gateways, adopted
// hosts, stock WireGuard clients and exits. It also publishes the mesh's DNS names.
//
//	admin: edit --> signed records --> plan --+--> gateway: forwarding, LAN checks, clients
//	                                          +--> every member: routes, fail-over, names
//
// The mechanisms are in package gateway. Any member may become a gateway while it runs, so every
// member runs all parts of this feature, and they stay idle until the plan gives them work. A
// gateway's reports are trusted only for its own LANs and clients.
package sites
