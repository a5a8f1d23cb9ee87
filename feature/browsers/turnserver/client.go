package turnserver

import (
	"context"
	"crypto/rand"
	"net"

	"github.com/pion/turn/v5"

	browserv1 "warren/api/warren/browser/v1"
)

// NewRoom returns the request for a room with a random name and random passwords.
func NewRoom() *browserv1.HoldRoomRequest {
	return &browserv1.HoldRoomRequest{Room: rand.Text(), GuestPassword: rand.Text(), TechnicianPassword: rand.Text()}
}

// Allocate asks the server at the other end of a UDP or TCP connection for an allocation, as a
// browser would. The connection and the allocation are closed when ctx ends.
func Allocate(ctx context.Context, conn net.Conn, username, password string) (net.PacketConn, error) {
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	client, err := turn.NewClient(&turn.ClientConfig{
		Conn: turn.NewSTUNConn(conn), TURNServerAddr: conn.RemoteAddr().String(), Username: username, Password: password,
		RequestedAddressFamily: turn.RequestedAddressFamilyIPv4, LoggerFactory: silentLogger(),
	})
	if err != nil {
		return nil, err
	}

	context.AfterFunc(ctx, client.Close)
	if err := client.Listen(); err != nil {
		return nil, err
	}

	relayed, err := client.Allocate()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = relayed.Close() })
	return relayed, nil
}
