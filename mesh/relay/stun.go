package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"tailscale.com/net/stun"
)

const (
	// responsesPerSource limits the responses to one address in a second. A branch behind one NAT
	// sends a few requests a minute for each machine.
	responsesPerSource = 200
	// responsesPerMember is added for each member that is connected to this relay from that
	// address, because after a power cut a whole office sends requests at once.
	responsesPerMember = 10
	// maxSources limits the addresses that are tracked in one second. Further addresses get no
	// response until the next second.
	maxSources = 8192
)

// stunServer tells callers what address and port they come from (RFC 8489). The response is shorter
// than the request, so it is useless for amplification with a spoofed source address.
type stunServer struct {
	conn *net.UDPConn
	// membersAt counts the members that are connected to the relay from an address.
	membersAt func(netip.Addr) int

	second int64 // the Unix second that usage covers
	usage  map[netip.Addr]sourceUsage
}

// sourceUsage counts the requests from one address, and holds its allowance beyond
// responsesPerSource.
type sourceUsage struct{ requests, extraAllowed int }

func listenSTUN(at netip.AddrPort, membersAt func(netip.Addr) int) (*stunServer, error) {
	network := "udp"
	if at.Addr().Is4() {
		network = "udp4"
	}

	conn, err := net.ListenUDP(network, net.UDPAddrFromAddrPort(at))
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("listen on udp port %d: %w", at.Port(), ErrPortTaken)
	}
	if err != nil {
		return nil, fmt.Errorf("listen on udp port %d: %w", at.Port(), err)
	}
	return &stunServer{conn: conn, membersAt: membersAt}, nil
}

func (s *stunServer) run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = s.conn.Close() })()

	buf := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFromUDPAddrPort(buf)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("stun: %w", err)
			}
			continue // an ICMP error caused by an earlier response
		}

		if response := s.responseTo(buf[:n], from, time.Now()); response != nil {
			_, _ = s.conn.WriteToUDPAddrPort(response, from)
		}
	}
}

// responseTo returns the response to a request, or nil if the request is invalid or over a limit.
func (s *stunServer) responseTo(request []byte, from netip.AddrPort, now time.Time) []byte {
	if !stun.Is(request) {
		return nil
	}
	id, err := stun.ParseBindingRequest(request)
	if err != nil {
		return nil
	}

	if second := now.Unix(); second != s.second {
		s.second = second
		s.usage = make(map[netip.Addr]sourceUsage)
	}
	addr := from.Addr().Unmap()
	used, known := s.usage[addr]
	if !known && len(s.usage) >= maxSources {
		return nil
	}

	used.requests++
	if used.requests == responsesPerSource+1 {
		used.extraAllowed = responsesPerMember * s.membersAt(addr)
	}
	s.usage[addr] = used
	if used.requests > responsesPerSource+used.extraAllowed {
		return nil
	}

	return stun.Response(id, netip.AddrPortFrom(addr, from.Port()))
}
