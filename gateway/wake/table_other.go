//go:build !linux

package wake

import "net/netip"

// SystemTable returns nil on this system, so a host can be woken only if its signed record has a
// MAC address.
func SystemTable() map[netip.Addr][6]byte { return nil }
