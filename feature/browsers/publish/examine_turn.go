package publish

import (
	"context"
	"fmt"
	"net"
	"strconv"

	browserv1 "warren/api/warren/browser/v1"
	"warren/feature/browsers/turnserver"
	"warren/node/fault"
)

// checkTURN checks that the ingress grants a TURN allocation over TCP and over UDP. It does not
// release the room that it reserves for this, because the room expires by itself.
func (p *Publisher) checkTURN(ctx context.Context, s *site) (string, error) {
	ingress, err := s.ingressDevice()
	if err != nil {
		return "", err
	}
	room := turnserver.NewRoom()
	reservation, err := p.HoldRoom(ctx, ingress, room)
	if err != nil {
		return "", err
	}

	udpPort := int(reservation.GetUdpPort())
	switch {
	case !s.canAllocate(ctx, s.dialOutside, "tcp", s.Port, room):
		return "", fault.New(fault.Unavailable, "TURN does not answer on TCP port %d of %s, so some guests get no connection", s.Port, ingress.Name).
			Try("let every firewall and proxy pass plain TCP on that port")
	case udpPort == 0:
		return "", fault.New(fault.Conflict, "%s could not open UDP port %d, so screens are relayed over TCP", ingress.Name, turnserver.Port).
			Try("end the program that has the port there, and restart the node")
	case !s.canAllocate(ctx, new(net.Dialer).DialContext, "udp", udpPort, room):
		return "", fault.New(fault.Unavailable, "TURN does not answer on UDP port %d of %s, so screens are relayed over TCP", udpPort, ingress.Name).
			Try("open that port")
	}
	return fmt.Sprintf("%s answers TURN on TCP port %d and UDP port %d", ingress.Name, s.Port, udpPort), nil
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// canAllocate reports whether any address of the ingress grants a TURN allocation.
func (s *site) canAllocate(ctx context.Context, dial dialFunc, network string, port int, room *browserv1.HoldRoomRequest) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	allocateAt := func(address string) error {
		if err := s.checkMayContact(address); err != nil {
			return err
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return err
		}
		_, err = turnserver.Allocate(ctx, conn, turnserver.Username(room.GetRoom(), turnserver.Guest), room.GetGuestPassword())
		return err
	}

	results := make(chan error, len(s.Addresses))
	for _, ip := range s.Addresses {
		go func() { results <- allocateAt(net.JoinHostPort(ip, strconv.Itoa(port))) }() // ends with ctx
	}
	for range s.Addresses {
		if <-results == nil {
			return true
		}
	}
	return false
}
