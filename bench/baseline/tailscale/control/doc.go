// Command control runs Tailscale's test coordination server, with DERP and STUN,
// on the IPv4 address given. It admits every node and approves every route, so
// it belongs in the lab's namespaces only.
package main
