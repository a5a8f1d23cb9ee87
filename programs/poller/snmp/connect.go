package snmp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/gosnmp/gosnmp"

	"warren/fleet/source"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/mib"
)

// connect greets the agent at address. If it answers, connect calls use with a client and the
// agent's uptime.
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
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	left := timeLeft(ctx)
	replyWait := max(left/10, min(left/3, time.Second))
	c, err := client.New(ctx, conn, config, replyWait)
	if err != nil {
		return s.Explain(err)
	}
	// The three tries of the greeting take two intervals at most, so that a dead device is soon
	// known. A try gets at least a second, unless replyWait is shorter.
	greetWait := min(replyWait, source.Every(s.Source)) * 2 / 3
	greetWait = min(replyWait, max(greetWait, time.Second))
	uptime, err := c.Greet(ctx, mib.SysUpTime, greetWait)
	if errors.Is(err, client.ErrTimeout) {
		return explainSilence(config, conn)
	} else if err != nil {
		return s.Explain(err)
	}
	use(c, uptime)
	return nil
}

// unconnectedConn sends to one address, and receives from any.
type unconnectedConn struct {
	*net.UDPConn
	remote net.Addr
}

func (u unconnectedConn) RemoteAddr() net.Addr        { return u.remote }
func (u unconnectedConn) Write(b []byte) (int, error) { return u.WriteTo(b, u.remote) }

// disconnect replaces conn by a socket between the same two addresses that is not connected.
func disconnect(conn net.Conn) (net.Conn, error) {
	defer conn.Close()
	local := conn.LocalAddr().(*net.UDPAddr)
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: local.IP, Zone: local.Zone})
	return unconnectedConn{socket, conn.RemoteAddr()}, err
}

// explainSilence returns the error for a greeting without an answer. It names the likely causes,
// since agents drop a request with wrong credentials silently.
func explainSilence(config *gosnmp.GoSNMP, conn net.Conn) error {
	cause := "wrong --context"
	switch usm, v3 := config.SecurityParameters.(*gosnmp.UsmSecurityParameters); {
	case !v3:
		cause = "wrong community"
	case usm.AuthoritativeEngineID == "": // an agent tells its engine ID to anybody, so none has answered
		cause = "the device is off or does not speak SNMPv3"
	case config.MsgFlags&gosnmp.AuthPriv == gosnmp.AuthPriv:
		cause = "wrong privacy password, --privacy protocol or --context"
	}
	ownAddress, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	return fmt.Errorf("timeout: %s, or the agent does not allow %s", cause, ownAddress)
}

// timeLeft returns the time until the deadline of ctx, or usualTimeout if it has none.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return usualTimeout
}
