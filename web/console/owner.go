package console

import (
	"context"
	"net"
	"net/netip"
)

// Context keys for the owner of a request's connection and for its *connSlot.
type (
	ownerKey struct{}
	slotKey  struct{}
)

// withOwner records in ctx the connection's owner, which is the local user whose program is at the
// other end, and the slot that the connection holds in the connection limiter.
func withOwner(ctx context.Context, c net.Conn) context.Context {
	if limited, ok := c.(*limitedConn); ok {
		ctx = context.WithValue(ctx, slotKey{}, limited.slot)
		return context.WithValue(ctx, ownerKey{}, limited.slot.owner)
	}
	return context.WithValue(ctx, ownerKey{}, connOwner(c))
}

// connOwner asks the OS for the UID at the other end of c. It returns noOwner if that is unknown.
func connOwner(c net.Conn) int {
	from, err := netip.ParseAddrPort(c.RemoteAddr().String())
	to, err2 := netip.ParseAddrPort(c.LocalAddr().String())
	if err != nil || err2 != nil {
		return noOwner
	}
	return socketOwner(from, to)
}

func ownerOf(ctx context.Context) int {
	if owner, ok := ctx.Value(ownerKey{}).(int); ok {
		return owner
	}
	return noOwner
}

// isStranger reports whether the request's connection comes from a local user whom the node does
// not know, and has not presented a bearer token.
func isStranger(ctx context.Context) bool {
	slot, ok := ctx.Value(slotKey{}).(*connSlot)
	return ok && slot.isStranger()
}

// markAuthenticated records that the request's connection has presented a valid bearer token.
func markAuthenticated(ctx context.Context) {
	if slot, ok := ctx.Value(slotKey{}).(*connSlot); ok {
		slot.markKnown()
	}
}
