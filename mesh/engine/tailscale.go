package engine

import (
	"net/netip"

	"warren/mesh/cgnat"
)

// TailscaleDrops reports whether a Tailscale on this machine drops the packets of a tunnel with
// that network.
func TailscaleDrops(network netip.Prefix) bool { return cgnat.TailscaleDrops(network) }
