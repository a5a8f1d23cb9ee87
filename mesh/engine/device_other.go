//go:build !linux

package engine

import (
	"context"
	"net/netip"

	"github.com/tailscale/wireguard-go/tun"
	"tailscale.com/wgengine/router"
)

// openDevice always fails, because the kernel's TUN device is supported only on Linux.
func openDevice(Options) (tun.GRODevice, router.Router, error) {
	return nil, nil, &noDeviceError{"this system has no tunnel device for warren yet", ErrUnsupported}
}

// monitorDevice does nothing, because there is no TUN device to repair.
func (e *Engine) monitorDevice(context.Context) error { return nil }

func bindToDevice(uintptr, string) error { return ErrUnsupported }

func bindFreePort(uintptr, netip.Addr) (netip.AddrPort, error) {
	return netip.AddrPort{}, ErrUnsupported
}
