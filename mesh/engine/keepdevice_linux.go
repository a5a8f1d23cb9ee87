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
	// settle is what changes get to come together, and how often at most the
	// device is set right where another program keeps undoing it.
	settle = 250 * time.Millisecond
	// repairAgain is when it is tried anew while something is missing; lookAgain
	// is when the device is looked at though nothing was heard.
	repairAgain, lookAgain = 2 * time.Second, 5 * time.Minute
)

// keepDevice gives the TUN device back what other programs took from it, fits its
// routes to the networks that the machine is in, and tells the network monitor of
// addresses that it does not look at, until ctx ends.
func (e *Engine) keepDevice(ctx context.Context) error {
	if e.opts.Loopback {
		return nil
	}
	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE |
		unix.RTMGRP_IPV4_RULE | 1<<(unix.RTNLGRP_IPV6_RULE-1)
	news, err := netlink.Dial(unix.NETLINK_ROUTE, &netlink.Config{Groups: groups})
	if err != nil {
		// Some containers tell nobody of changes. The network monitor polls there.
		e.opts.Log.Warn("changes of network devices are not noticed", "err", err)
		return nil
	}
	defer news.Close()
	defer context.AfterFunc(ctx, func() { _ = news.SetReadDeadline(time.Unix(1, 0)) })()

	device, kernel := e.router.(*linkRouter)
	for due := time.Now().Add(lookAgain); ctx.Err() == nil; {
		_ = news.SetReadDeadline(due)
		if ctx.Err() != nil {
			return nil
		}
		messages, err := news.Receive()
		// With an error, some were lost or it is time. Any change may hide or reveal a network.
		ours := err != nil || kernel && device.hasRemote()
		for _, m := range messages {
			if kernel && concerns(m, device.index) {
				ours = true
			} else if a := addressOf(m); tsaddr.CGNATRange().Contains(a) {
				e.monitor.Poll()
			}
		}
		switch now := time.Now(); {
		case !now.Before(due) && kernel:
			due = now.Add(e.repair(device))
		case !now.Before(due):
			due = now.Add(lookAgain)
		case ours && due.Sub(now) > settle:
			due = now.Add(settle)
		}
	}
	return nil
}

// repair tells when to look again.
func (e *Engine) repair(device *linkRouter) time.Duration {
	added, err := device.restore()
	if added > 0 {
		e.opts.Log.Warn("another program took addresses or routes from the device; they are back", "device", e.device, "count", added)
	}
	if err == nil {
		e.trouble.Store(nil)
		return lookAgain
	}
	if e.trouble.Swap(&err) == nil {
		e.opts.Log.Warn("device lacks addresses or routes", "device", e.device, "err", err)
	}
	return repairAgain
}

// concerns reports whether a message tells of a change of the device that may
// have cost it something. Interface and address messages have the index at the
// same place (rtnetlink(7)).
func concerns(m netlink.Message, index uint32) bool {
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

// addressOf is the address that came or went, if that is what a message tells.
func addressOf(m netlink.Message) netip.Addr {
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
