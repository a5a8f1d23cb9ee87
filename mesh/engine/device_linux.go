package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"

	"github.com/jsimonetti/rtnetlink"
	"github.com/mdlayher/netlink"
	"github.com/tailscale/wireguard-go/tun"
	"golang.org/x/sys/unix"
	"tailscale.com/wgengine/router"
)

// openDevice makes the TUN device and the router that gives it addresses. Its
// errors are ErrNoDevice.
func openDevice(opts Options) (tun.GRODevice, router.Router, error) {
	dev, err := tun.CreateTUN(opts.Device, opts.MTU)
	if err != nil {
		return nil, nil, &noDeviceError{explainTUNError(opts.Device, err), err}
	}

	rt, err := newLinkRouter(opts.Device)
	if err == nil {
		if err = rt.checkIPv6(); err == nil {
			rt.limitSegments(opts.MTU)
			return dev.(*tun.NativeTun), rt, nil
		}
		_ = rt.nl.Close()
	}

	_ = dev.Close()
	return nil, nil, &noDeviceError{err.Error(), err}
}

// limitSegments limits the TCP segments that the kernel hands to the tunnel at once to the number
// that fits in one UDP batch after encryption. The kernel's default is slightly higher, so the last
// few segments would need a second batch.
func (r *linkRouter) limitSegments(mtu int) {
	const batchBytes, wireGuardBytes = 1<<16 - 1 - 20 - 8, 32
	limit := segmentLimit{rtnetlink.LinkMessage{Index: r.index}, uint32(batchBytes / (mtu + wireGuardBytes))}
	_, _ = r.nl.Execute(&limit, unix.RTM_NEWLINK, netlink.Request|netlink.Acknowledge) // only an optimisation
}

// segmentLimit is a link message with IFLA_GSO_MAX_SEGS, which package rtnetlink does not support.
type segmentLimit struct {
	rtnetlink.LinkMessage
	segments uint32
}

func (l *segmentLimit) MarshalBinary() ([]byte, error) {
	link, err := l.LinkMessage.MarshalBinary()
	if err != nil {
		return nil, err
	}

	attributes := netlink.NewAttributeEncoder()
	attributes.Uint32(unix.IFLA_GSO_MAX_SEGS, l.segments)
	encoded, err := attributes.Encode()
	return append(link, encoded...), err
}

func explainTUNError(device string, err error) string {
	_, statErr := os.Stat("/dev/net/tun")
	switch {
	case errors.Is(statErr, fs.ErrNotExist):
		return "there is no /dev/net/tun: the kernel module tun is not loaded, or a container was not given the device"
	case errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0:
		return "only root may make the network device " + device
	case errors.Is(err, fs.ErrPermission):
		return "this process may not make the network device " + device + ": it lacks CAP_NET_ADMIN, as in most containers"
	case errors.Is(err, unix.EBUSY):
		return "the network device " + device + " is in use by another program"
	}
	return fmt.Sprintf("make the network device %s: %v", device, err)
}

// bindToDevice makes a socket ignore packets that arrive on other devices. A packet that this
// machine sends to its own overlay address counts as arriving on the device that has the address
// (net/ipv6/ip6_input.c, IP6CB(skb)->iif).
func bindToDevice(fd uintptr, device string) error {
	if err := unix.BindToDevice(int(fd), device); err != nil {
		return fmt.Errorf("bind to device %s: %w", device, err)
	}
	return nil
}

// bindFreePort binds a socket to a free port on a local address, and returns the address and port.
func bindFreePort(fd uintptr, from netip.Addr) (netip.AddrPort, error) {
	var at unix.Sockaddr = &unix.SockaddrInet6{Addr: from.As16()}
	if from.Is4() {
		at = &unix.SockaddrInet4{Addr: from.As4()}
	}
	if err := unix.Bind(int(fd), at); err != nil {
		return netip.AddrPort{}, fmt.Errorf("bind to %s: %w", from, err)
	}

	got, err := unix.Getsockname(int(fd))
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("name of a socket at %s: %w", from, err)
	}
	switch got := got.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(from, uint16(got.Port)), nil
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(from, uint16(got.Port)), nil
	}
	return netip.AddrPort{}, fmt.Errorf("name of a socket at %s: %w", from, ErrUnsupported)
}
