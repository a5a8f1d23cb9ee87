package dial

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// ErrNoPing means that the system does not let this process open an ICMP socket.
var ErrNoPing = errors.New("this process may not send pings")

// echoHeaderSize is the number of bytes before the data of an ICMP echo message.
const echoHeaderSize = 8

// Ping sends one echo request, and waits for the reply until ctx ends.
func Ping(ctx context.Context, to netip.Addr) error {
	socket, address, err := openPingSocket(to)
	if err != nil {
		return errors.Join(ErrNoPing, err)
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()

	// The system may overwrite the echo's ID, so the reply is recognised by a random token in its
	// data.
	token := []byte(rand.Text())
	request := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: int(token[0])<<8 | int(token[1]), Data: token}}
	replyType := byte(ipv4.ICMPTypeEchoReply)
	if to.Is6() {
		request.Type, replyType = ipv6.ICMPTypeEchoRequest, byte(ipv6.ICMPTypeEchoReply)
	}

	b, err := request.Marshal(nil)
	if err == nil {
		_, err = socket.WriteTo(b, address)
	}
	for buffer := make([]byte, 128); err == nil; {
		var n int
		n, _, err = socket.ReadFrom(buffer)
		if n > echoHeaderSize && buffer[0] == replyType && bytes.Equal(buffer[echoHeaderSize:n], token) {
			return nil
		}
	}

	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return fmt.Errorf("ping %s: %w", to, err)
}

// openPingSocket opens an ICMP socket, and also returns the destination in the form that the socket
// expects. It tries a datagram socket, which needs no root, before a raw socket.
func openPingSocket(to netip.Addr) (net.PacketConn, net.Addr, error) {
	datagramNetwork := "udp4"
	rawNetwork := "ip4:1"
	local := "0.0.0.0"
	if to.Is6() {
		datagramNetwork = "udp6"
		rawNetwork = "ip6:58"
		local = "::"
	}

	if socket, err := icmp.ListenPacket(datagramNetwork, local); err == nil {
		return socket, &net.UDPAddr{IP: to.AsSlice()}, nil
	}
	socket, err := icmp.ListenPacket(rawNetwork, local)
	return socket, &net.IPAddr{IP: to.AsSlice()}, err
}
