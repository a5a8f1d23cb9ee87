package snmp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/gosnmp/gosnmp"

	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/mib"
	"warren/fleet/source"
)

// connect greets the agent at address and, if it answers, calls use with its uptime.
func connect(ctx context.Context, s kind.Source, address string, use func(*client.Client, client.Value)) error {
	config, err := Credentials(s)
	if err != nil {
		return err
	}
	// UDP cannot tell that IPv6 is broken, and agents often listen on IPv4 only.
	conn, err := s.Dialer.DialContext(ctx, "udp4", address)
	if err != nil {
		if conn, err = s.Dialer.DialContext(ctx, "udp", address); err != nil {
			return s.Explain(err)
		}
	}
	if s.Flag("multihomed") {
		if conn, err = disconnect(conn); err != nil {
			return s.Explain(err)
		}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	left := timeLeft(ctx)
	wait := max(left/10, min(left/3, time.Second))
	c, err := client.New(ctx, conn, config, wait)
	if err != nil {
		return s.Explain(err)
	}
	// The three tries take two intervals at most, so that a dead device is soon known.
	uptime, err := c.Greet(ctx, mib.SysUpTime, min(wait, max(min(wait, source.Every(s.Source))*2/3, time.Second)))
	if errors.Is(err, client.ErrTimeout) {
		return silence(config, conn)
	} else if err != nil {
		return s.Explain(err)
	}
	use(c, uptime)
	return nil
}

// unconnected sends to one address, and receives from any.
type unconnected struct {
	*net.UDPConn
	remote net.Addr
}

func (u unconnected) RemoteAddr() net.Addr        { return u.remote }
func (u unconnected) Write(b []byte) (int, error) { return u.WriteTo(b, u.remote) }

// disconnect replaces conn by a socket between the same two addresses that is not connected.
func disconnect(conn net.Conn) (net.Conn, error) {
	defer conn.Close()
	local := conn.LocalAddr().(*net.UDPAddr)
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: local.IP, Zone: local.Zone})
	return unconnected{socket, conn.RemoteAddr()}, err
}

// silence names what makes an agent drop a request without a word.
func silence(config *gosnmp.GoSNMP, conn net.Conn) error {
	wrong := "wrong --context"
	switch usm, v3 := config.SecurityParameters.(*gosnmp.UsmSecurityParameters); {
	case !v3:
		wrong = "wrong community"
	case usm.AuthoritativeEngineID == "": // which an agent tells anybody
		wrong = "the device is off or does not speak SNMPv3"
	case config.MsgFlags&gosnmp.AuthPriv == gosnmp.AuthPriv:
		wrong = "wrong privacy password, --privacy protocol or --context"
	}
	own, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	return fmt.Errorf("timeout: %s, or the agent does not allow %s", wrong, own)
}

func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return usualTimeout
}
