package engine

import (
	"context"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/jsimonetti/rtnetlink"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
	"tailscale.com/net/tsaddr"
)

const (
	// settleDelay lets several changes accumulate before a repair. It also limits the rate of
	// repairs when another program keeps undoing them.
	settleDelay = 250 * time.Millisecond
	// repairRetryDelay is the time between repairs while an address or a route is missing.
	repairRetryDelay = 2 * time.Second
	// recheckInterval is how often the device is checked even without a notification.
	recheckInterval = 5 * time.Minute
)

// monitorDevice follows netlink notifications until ctx ends. It restores the addresses and routes
// that other programs remove from the TUN device, and adapts the routes to the machine's current
// networks. It also wakes Tailscale's network monitor when an address in 100.64.0.0/10 changes,
// because that monitor ignores this range.
func (e *Engine) monitorDevice(ctx context.Context) error {
	if e.opts.Loopback {
		return nil
	}

	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE |
		unix.RTMGRP_IPV4_RULE | 1<<(unix.RTNLGRP_IPV6_RULE-1)
	notifications, err := netlink.Dial(unix.NETLINK_ROUTE, &netlink.Config{Groups: groups})
	if err != nil {
		// Some containers deliver no notifications. The network monitor polls there.
		e.opts.Log.Warn("changes of network devices are not noticed", "err", err)
		return nil
	}
	defer notifications.Close()
	defer context.AfterFunc(ctx, func() { _ = notifications.SetReadDeadline(time.Unix(1, 0)) })()

	// The read deadline doubles as the timer for the next check. Userspace mode has no device.
	device, hasDevice := e.router.(*linkRouter)
	for due := time.Now().Add(recheckInterval); ctx.Err() == nil; {
		_ = notifications.SetReadDeadline(due)
		if ctx.Err() != nil { // the line above may have overwritten the cancellation's deadline
			return nil
		}

		messages, err := notifications.Receive()
		// An error means that notifications were lost or the deadline has passed. If there are
		// routes to peers or remote networks, any change may hide or reveal one of them.
		needsCheck := err != nil || (hasDevice && device.hasRemote())
		for _, m := range messages {
			if hasDevice && affectsDevice(m, device.index) {
				needsCheck = true
			} else if a := changedAddress(m); tsaddr.CGNATRange().Contains(a) {
				e.monitor.Poll()
			}
		}

		// Repair if the check is due, or bring the check forward after a relevant change.
		switch now := time.Now(); {
		case !now.Before(due) && hasDevice:
			due = now.Add(e.repairDevice(device))
		case !now.Before(due):
			due = now.Add(recheckInterval)
		case needsCheck && due.Sub(now) > settleDelay:
			due = now.Add(settleDelay)
		}
	}
	return nil
}

// repairDevice restores the device's addresses and routes, and returns the time until the next
// check.
func (e *Engine) repairDevice(device *linkRouter) time.Duration {
	added, err := device.restoreDevice()
	if added > 0 {
		e.opts.Log.Warn("another program took addresses or routes from the device; they are back", "device", e.device, "count", added)
	}

	if err == nil {
		e.deviceErr.Store(nil)
		return recheckInterval
	}
	if e.deviceErr.Swap(&err) == nil {
		e.opts.Log.Warn("device lacks addresses or routes", "device", e.device, "err", err)
	}
	return repairRetryDelay
}

// affectsDevice reports whether m announces a change that may have removed an address or a route
// from the device with the given index. Interface and address messages have the index at the same
// offset (rtnetlink(7)).
func affectsDevice(m netlink.Message, index uint32) bool {
	switch m.Header.Type {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK, unix.RTM_NEWADDR, unix.RTM_DELADDR:
		return len(m.Data) >= 8 && binary.NativeEndian.Uint32(m.Data[4:]) == index
	case unix.RTM_DELROUTE:
		var route rtnetlink.RouteMessage
		return route.UnmarshalBinary(m.Data) == nil && route.Attributes.OutIface == index
	default:
		return false
	}
}

// changedAddress returns the address that m announces as added or removed, or else an invalid
// address.
func changedAddress(m netlink.Message) netip.Addr {
	if m.Header.Type != unix.RTM_NEWADDR && m.Header.Type != unix.RTM_DELADDR {
		return netip.Addr{}
	}

	var address rtnetlink.AddressMessage
	if address.UnmarshalBinary(m.Data) != nil || address.Attributes == nil {
		return netip.Addr{}
	}
	a, _ := netip.AddrFromSlice(address.Attributes.Address)
	return a.Unmap()
}
