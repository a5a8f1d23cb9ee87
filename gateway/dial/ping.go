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

// ErrNoPing says that the system gives this process no ICMP socket.
var ErrNoPing = errors.New("this process may not send pings")

// echoHeader is the length of what precedes the data of an echo.
const echoHeader = 8

// Ping sends one echo request, and waits for the reply until ctx ends.
func Ping(ctx context.Context, to netip.Addr) error {
	socket, address, err := pingSocket(to)
	if err != nil {
		return errors.Join(ErrNoPing, err)
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()

	// The system may choose the id, so replies are known by their data.
	token := []byte(rand.Text())
	request := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: int(token[0])<<8 | int(token[1]), Data: token}}
	reply := byte(ipv4.ICMPTypeEchoReply)
	if to.Is6() {
		request.Type, reply = ipv6.ICMPTypeEchoRequest, byte(ipv6.ICMPTypeEchoReply)
	}
	b, err := request.Marshal(nil)
	if err == nil {
		_, err = socket.WriteTo(b, address)
	}
	for buffer := make([]byte, 128); err == nil; {
		var n int
		n, _, err = socket.ReadFrom(buffer)
		if n > echoHeader && buffer[0] == reply && bytes.Equal(buffer[echoHeader:n], token) {
			return nil
		}
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return fmt.Errorf("ping %s: %w", to, err)
}

// pingSocket prefers the kind that needs no root.
func pingSocket(to netip.Addr) (net.PacketConn, net.Addr, error) {
	plain := "udp4"
	raw := "ip4:1"
	local := "0.0.0.0"
	if to.Is6() {
		plain = "udp6"
		raw = "ip6:58"
		local = "::"
	}
	if socket, err := icmp.ListenPacket(plain, local); err == nil {
		return socket, &net.UDPAddr{IP: to.AsSlice()}, nil
	}
	socket, err := icmp.ListenPacket(raw, local)
	return socket, &net.IPAddr{IP: to.AsSlice()}, err
}
