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

// connect opens a socket to the agent at address and asks for the agent's uptime. If the agent
// answers, connect calls use with a client and that uptime. The socket is closed when connect
// returns.
func connect(ctx context.Context, s kind.Source, address string, use func(*client.Client, client.Value)) error {
	config, err := Credentials(s)
	if err != nil {
		return err
	}

	// Prefer IPv4, since agents often listen on IPv4 only, and dialling UDP cannot detect that IPv6
	// does not work.
	conn, err := s.Dialer.DialContext(ctx, "udp4", address)
	if err != nil {
		if conn, err = s.Dialer.DialContext(ctx, "udp", address); err != nil {
			return s.Explain(err)
		}
	}
	if s.Flag("multihomed") {
		if conn, err = reopenUnconnected(conn); err != nil {
			return s.Explain(err)
		}
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	remaining := timeLeft(ctx)
	replyTimeout := max(remaining/10, min(remaining/3, time.Second))
	c, err := client.New(ctx, conn, config, replyTimeout)
	if err != nil {
		return s.Explain(err)
	}

	// The three tries of the greeting take at most two polling intervals, so that a dead device is
	// noticed soon. A try gets at least a second, unless replyTimeout is shorter.
	greetTimeout := min(replyTimeout, source.Interval(s.Source)) * 2 / 3
	greetTimeout = min(replyTimeout, max(greetTimeout, time.Second))
	uptime, err := c.Greet(ctx, mib.SysUpTime, greetTimeout)
	if errors.Is(err, client.ErrTimeout) {
		return explainSilence(config, conn)
	} else if err != nil {
		return s.Explain(err)
	}

	use(c, uptime)
	return nil
}

// unconnectedConn sends to one address, and receives from any address.
type unconnectedConn struct {
	*net.UDPConn
	remote net.Addr
}

func (u unconnectedConn) RemoteAddr() net.Addr        { return u.remote }
func (u unconnectedConn) Write(b []byte) (int, error) { return u.WriteTo(b, u.remote) }

// reopenUnconnected closes conn and returns a socket between the same two hosts that is not
// connected. Such a socket also gets the replies that a multihomed agent sends from another
// address.
func reopenUnconnected(conn net.Conn) (net.Conn, error) {
	defer conn.Close()
	local := conn.LocalAddr().(*net.UDPAddr)
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: local.IP, Zone: local.Zone})
	return unconnectedConn{socket, conn.RemoteAddr()}, err
}

// explainSilence returns the error for a greeting without an answer. It names the likely causes,
// since agents drop a request with wrong credentials silently.
func explainSilence(config *gosnmp.GoSNMP, conn net.Conn) error {
	cause := "wrong --context"
	switch usm, isV3 := config.SecurityParameters.(*gosnmp.UsmSecurityParameters); {
	case !isV3:
		cause = "wrong community"
	case usm.AuthoritativeEngineID == "":
		// An agent tells its engine ID to anybody, so an empty ID means that no agent has answered.
		cause = "the device is off or does not speak SNMPv3"
	case config.MsgFlags&gosnmp.AuthPriv == gosnmp.AuthPriv:
		cause = "wrong privacy password, --privacy protocol or --context"
	}

	ownAddress, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	return fmt.Errorf("timeout: %s, or the agent does not allow %s", cause, ownAddress)
}

// timeLeft returns the time until the deadline of ctx, or defaultTimeout if ctx has no deadline.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return defaultTimeout
}
