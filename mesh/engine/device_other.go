//go:build !linux

package engine

import (
	"context"
	"net/netip"

	"github.com/tailscale/wireguard-go/tun"
	"tailscale.com/wgengine/router"
)

func openDevice(Options) (tun.GRODevice, router.Router, error) {
	return nil, nil, &noDevice{"this system has no tunnel device for warren yet", ErrUnsupported}
}

// keepDevice has nothing to keep.
func (e *Engine) keepDevice(context.Context) error { return nil }

func bindToDevice(uintptr, string) error { return ErrUnsupported }

func claim(uintptr, netip.Addr) (netip.AddrPort, error) { return netip.AddrPort{}, ErrUnsupported }
