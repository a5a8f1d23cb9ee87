package ping

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"warren/programs/poller/kind"
)

// echoHeaderLen is the length of the ICMP header before the data of an echo, in bytes.
const echoHeaderLen = 8

// errForbidden means that the poller may open no ICMP socket. "It" in the text is the poller.
var errForbidden = errors.New("it may not send pings; allow its group in the sysctl net.ipv4.ping_group_range, or give the target a TCP port")

// echoSocket is an ICMP socket that is connected to one host, so that the kernel does not copy
// the answers of all other hosts to it.
type echoSocket struct {
	file        *os.File
	requestType icmp.Type
	replyType   byte
	// token is the payload of each request. It identifies the replies, which the ICMP ID cannot do
	// because the kernel may replace the ID.
	token  [16]byte
	sentAt []time.Time // when each request was sent, by its sequence number
	// answered has a bit for each request that has been answered, by its sequence number.
	answered uint32
}

// openEchoSocket connects to the first address of the source's host to which there is a route.
func openEchoSocket(ctx context.Context, dialer *kind.Dialer) (*echoSocket, error) {
	addresses, err := dialer.Resolve(ctx)
	for _, to := range addresses {
		var s *echoSocket
		if s, err = dialICMP(to); err == nil {
			dialer.RecordEndpoints(netip.Addr{}, to)
			return s, nil
		}
	}
	return nil, err
}

// IsReachable pings an address once in each interval, until the address answers or ctx ends, and
// reports whether it has answered. It also returns false if the poller may not send pings. The
// caller's Dialer must have allowed the address.
func IsReachable(ctx context.Context, to netip.Addr, interval time.Duration) bool {
	s, err := dialICMP(to)
	if err != nil {
		return false
	}
	defer s.file.Close()

	for err = os.ErrDeadlineExceeded; ctx.Err() == nil && errors.Is(err, os.ErrDeadlineExceeded); {
		_, err = s.ping(ctx, time.Now().Add(interval))
	}
	return err == nil
}

// dialICMP opens an ICMP socket to one address. It tries a datagram socket first, and then a raw
// one.
func dialICMP(to netip.Addr) (*echoSocket, error) {
	s := &echoSocket{requestType: ipv6.ICMPTypeEchoRequest, replyType: byte(ipv6.ICMPTypeEchoReply)}
	family := unix.AF_INET6
	protocol := unix.IPPROTO_ICMPV6
	address := unix.Sockaddr(&unix.SockaddrInet6{Addr: to.As16()})
	if to.Is4() {
		s.requestType = ipv4.ICMPTypeEcho
		s.replyType = byte(ipv4.ICMPTypeEchoReply)
		family = unix.AF_INET
		protocol = unix.IPPROTO_ICMP
		address = &unix.SockaddrInet4{Addr: to.As4()}
	}

	const flags = unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|flags, protocol)
	if err != nil {
		fd, err = unix.Socket(family, unix.SOCK_RAW|flags, protocol)
	}
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("%w: %w", kind.ErrUnable, errForbidden)
	} else if err != nil {
		return nil, fmt.Errorf("%w: it gets no ICMP socket: %w", kind.ErrUnable, err)
	}

	if err := unix.Connect(fd, address); err != nil {
		unix.Close(fd)
		return nil, err
	}
	s.file = os.NewFile(uintptr(fd), "ICMP socket")
	rand.Read(s.token[:])
	return s, nil
}

// ping sends a request, and returns the round-trip time of the next reply. That may be the reply to
// an earlier request, so that a slow link does not look dead.
func (s *echoSocket) ping(_ context.Context, deadline time.Time) (time.Duration, error) {
	echo := &icmp.Echo{ID: int(s.token[0])<<8 | int(s.token[1]), Seq: len(s.sentAt), Data: s.token[:]}
	request, err := (&icmp.Message{Type: s.requestType, Body: echo}).Marshal(nil)
	if err == nil {
		err = s.file.SetDeadline(deadline)
	}
	s.sentAt = append(s.sentAt, time.Now())
	if err == nil {
		_, err = s.file.Write(request)
	}

	// Read until a reply answers one of this socket's requests for the first time, or until the
	// deadline passes.
	for buffer := make([]byte, 128); err == nil; {
		var n int
		if n, err = s.file.Read(buffer); n < len(request) {
			continue
		}
		reply := buffer[n-len(request) : n] // a raw socket puts the IPv4 header first
		seq := int(reply[echoHeaderLen-1])
		isOurReply := reply[0] == s.replyType && bytes.Equal(reply[echoHeaderLen:], s.token[:])
		if isOurReply && seq < len(s.sentAt) && s.answered&(1<<seq) == 0 {
			s.answered |= 1 << seq
			return time.Since(s.sentAt[seq]), nil
		}
	}
	return 0, err
}
