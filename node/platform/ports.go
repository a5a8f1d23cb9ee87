package platform

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
)

// Port is a network port on which a node listens.
type Port struct {
	Network string // "tcp" or "udp"
	Host    string // empty is every address
	Number  int
}

// String returns a text such as "UDP 41820".
func (p Port) String() string {
	return map[string]string{"tcp": "TCP", "udp": "UDP"}[p.Network] + " " + strconv.Itoa(p.Number)
}

// Try checks that the port is available, by binding it briefly.
func (p Port) Try() error {
	at := net.JoinHostPort(p.Host, strconv.Itoa(p.Number))
	if p.Network == "udp" {
		c, err := net.ListenPacket("udp", at) //nolint:noctx // local
		if err != nil {
			return fmt.Errorf("listen: %w", err)
		}
		return c.Close()
	}

	l, err := net.Listen("tcp", at) //nolint:noctx // local
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	return l.Close()
}

// Ports returns the ports that a node with this configuration may use: UDP and TCP on the listen
// port, a relay's UDP ports above it, and the additional TLS port.
func (c Config) Ports() ([]Port, error) {
	host, number, err := parseHostPort(cmp.Or(c.Listen, DefaultListen))
	if err != nil {
		return nil, err
	}
	if c.Loopback {
		host = "127.0.0.1"
	}

	out := []Port{{"udp", host, number}, {"tcp", host, number}}
	if len(c.Public) > 0 { // the node may be a relay
		for i := range portsAfterListen {
			out = append(out, Port{"udp", host, number + 1 + i})
		}
	}
	if c.ListenTLS != 0 {
		out = append(out, Port{"tcp", host, c.ListenTLS})
	}
	return out, nil
}
