//go:build !linux && !windows

package console

import "net/netip"

// socketOwner is unknown here.
func socketOwner(_, _ netip.AddrPort) int { return noOwner }
