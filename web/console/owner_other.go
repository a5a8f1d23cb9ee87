//go:build !linux && !windows

package console

import "net/netip"

// socketOwner returns noOwner: on this OS, the console cannot find out which local user owns the
// client socket of a connection.
func socketOwner(_, _ netip.AddrPort) int { return noOwner }
