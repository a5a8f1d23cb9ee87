package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"

	"warren/internal/webproxy"
	"warren/mesh/internal/loopback"
)

var (
	// ErrPortTaken says that the UDP port belongs to another program.
	ErrPortTaken = errors.New("port is taken")
	// ErrNoAdapters says that the system's network adapters cannot be listed or watched, which can
	// happen early during boot.
	ErrNoAdapters = errors.New("the network adapters cannot be listed")
	// ErrClosed says that the engine has ended.
	ErrClosed = errors.New("engine closed")
	// ErrNoPath says that a peer answered on none of its endpoints.
	ErrNoPath = errors.New("no path")
	// ErrUnsupported says that the operation is not implemented for this operating system.
	ErrUnsupported = loopback.ErrUnsupported
)

// Mode selects the IP stack that handles overlay packets.
type Mode uint8

const (
	// ModeKernel gives packets to the system through a TUN device; needs root.
	ModeKernel Mode = iota
	// ModeUserspace handles packets in a TCP/IP stack inside this process.
	ModeUserspace
	// ModeAuto becomes ModeKernel if this process can create a TUN device with an IPv6 address.
	// Otherwise it becomes ModeUserspace, and Engine.Trouble returns the reason.
	ModeAuto
)

// String returns the mode as a value of the --tun flag.
func (m Mode) String() string {
	switch m {
	case ModeUserspace:
		return "userspace"
	case ModeAuto:
		return "auto"
	default:
		return "kernel"
	}
}

const (
	// defaultDevice names the TUN device.
	defaultDevice = "warren0"
	// defaultMTU fits any path that carries IPv6, because 1280 is the smallest MTU that an IPv6
	// link may have (RFC 8200, section 5).
	defaultMTU = 1280
)

// Options are fixed for the life of an Engine.
type Options struct {
	// Port is the UDP port of WireGuard and path discovery on all addresses; 0 takes a free one. On
	// a relay the TCP port of the same number serves TLS.
	Port uint16
	// Mode is ModeKernel unless set; Loopback implies ModeUserspace.
	Mode Mode
	// Device names the TUN device in ModeKernel; "" is warren0.
	Device string
	// Loopback keeps all traffic on this machine: only loopback endpoints
	// are published, datagrams from elsewhere are dropped, nothing beyond
	// the machine is probed.
	Loopback bool
	// MTU of the overlay in bytes; 0 is 1280.
	MTU int
	// WireGuard is the X25519 private key of the tunnels.
	WireGuard [32]byte
	// Disco is the X25519 private key of path discovery. Keep it across
	// restarts, because peers drop messages from a disco key that they do not know.
	Disco [32]byte
	// ExtraEndpoints returns endpoints to publish in addition to the discovered ones. It may be
	// nil, and must not block. Call Refresh when its result changes.
	ExtraEndpoints func() []netip.AddrPort
	// Controllers returns the controllers' TCP addresses, which must never be routed into the
	// tunnel. Apply calls it. It may be nil.
	Controllers func() []netip.AddrPort
	// Proxy is the web proxy for TLS connections to relays; nil means none.
	Proxy *webproxy.Proxy
	// Log receives the engine's messages; nil discards them.
	Log *slog.Logger
}

// LogValue keeps the keys out of logs.
func (o Options) LogValue() slog.Value {
	return slog.GroupValue(
		slog.Int("port", int(o.Port)),
		slog.String("mode", o.Mode.String()),
		slog.Bool("loopback", o.Loopback),
		slog.String("device", o.Device),
		slog.Int("mtu", o.MTU),
	)
}

func (o Options) withDefaults() (Options, error) {
	if o.WireGuard == [32]byte{} || o.Disco == [32]byte{} {
		return o, errors.New("engine options: WireGuard and disco keys are needed")
	}

	if o.Loopback {
		o.Mode = ModeUserspace
	}
	if o.Device == "" {
		o.Device = defaultDevice
	}
	if o.MTU == 0 {
		o.MTU = defaultMTU
	}
	if o.MTU < 1280 || o.MTU > 65535 {
		return o, fmt.Errorf("engine options: mtu %d is outside 1280 to 65535", o.MTU)
	}

	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Log = o.Log.With("part", "engine")
	return o, nil
}

// choosePort checks that port is free, because the tunnel library would silently take another. For
// 0 it picks a port that is free in both IP families, because the library would take two different
// ports.
func choosePort(port uint16) (uint16, error) {
	for try := 0; ; try++ {
		got, err := tryPort(port)
		if err == nil || port != 0 || try == 20 {
			return got, err
		}
	}
}

// tryPort briefly binds a UDP port in both IP families, and returns its number.
func tryPort(port uint16) (uint16, error) {
	c4, err := net.ListenUDP("udp4", &net.UDPAddr{Port: int(port)})
	if err != nil {
		return 0, portError(port, err)
	}
	defer c4.Close()
	if a, ok := c4.LocalAddr().(*net.UDPAddr); ok {
		port = uint16(a.Port)
	}

	c6, err := net.ListenUDP("udp6", &net.UDPAddr{Port: int(port)})
	if err == nil {
		c6.Close()
	} else if errors.Is(err, errAddrInUse) {
		return 0, portError(port, err)
	} // any other error means that the system has no IPv6
	return port, nil
}

func portError(port uint16, err error) error {
	if errors.Is(err, errAddrInUse) {
		return fmt.Errorf("listen on udp port %d: %w", port, ErrPortTaken)
	}
	return fmt.Errorf("listen on udp port %d: %w", port, err)
}
