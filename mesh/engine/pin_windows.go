package engine

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"unsafe"

	"tailscale.com/types/nettype"
)

// pinToLoopback confines the tunnel's sockets to this machine, by having magicsock reopen them on
// loopback addresses, now and whenever it rebinds. Windows cannot tie an open socket to an
// interface, and wgengine does not expose magicsock's option for a custom listener, so the private
// field is set by reflection. The first call comes from New, before any traffic.
func (e *Engine) pinToLoopback(port uint16) error {
	field := reflect.ValueOf(e.sock).Elem().FieldByName("testOnlyPacketListener")
	if !field.IsValid() || field.Type() != reflect.TypeFor[nettype.PacketListener]() {
		return fmt.Errorf("keep to loopback: %w", ErrUnsupported)
	}

	listener := (*nettype.PacketListener)(unsafe.Pointer(field.UnsafeAddr()))
	if *listener != nil {
		return nil
	}

	*listener = loopbackListener{}
	e.sock.Rebind()
	if e.sock.LocalPort() != port {
		return fmt.Errorf("listen on udp port %d: %w", port, ErrPortTaken)
	}
	return nil
}

// loopbackListener listens on the loopback address, whichever host is requested.
type loopbackListener struct{}

func (loopbackListener) ListenPacket(ctx context.Context, network, address string) (net.PacketConn, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	host := "127.0.0.1"
	if network == "udp6" {
		host = "::1"
	}
	return new(net.ListenConfig).ListenPacket(ctx, network, net.JoinHostPort(host, port))
}
