//go:build !linux

package wake

import "net/netip"

// SystemTable is empty here, so that hosts need a signed MAC address.
func SystemTable() map[netip.Addr][6]byte { return nil }
