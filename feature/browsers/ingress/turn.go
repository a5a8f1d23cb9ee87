package ingress

import (
	"context"
	"net"
	"strconv"

	browserv1 "warren/api/warren/browser/v1"
	"warren/consensus/trust"
	"warren/feature/browsers/turnserver"
	"warren/node/fault"
)

// RunTURN answers STUN and TURN until ctx ends. It returns at once if this machine is not an
// ingress.
func (r *Router) RunTURN(ctx context.Context) error {
	if r.Host.Machine.Options.Ingress == "" {
		return nil
	}

	address := ":" + strconv.Itoa(turnserver.Port)
	relayIP := net.IPv4(192, 0, 2, 1) // reserved for documentation (RFC 5737), so no host has it
	if r.Host.Machine.Options.Loopback {
		address = "127.0.0.1:0"
		relayIP = net.IPv4(127, 0, 2, 1)
	}

	// If the UDP port cannot be opened, udp is nil and the server runs without it.
	udp, err := new(net.ListenConfig).ListenPacket(ctx, "udp", address)
	if err != nil {
		r.Host.Machine.Log.Warn("TURN is answered only over TCP", "err", err)
	}
	return r.TURN.Run(ctx, udp, relayIP)
}

// HoldRoom implements IngressService. It reserves, renews or releases a room at the TURN server.
func (r *Router) HoldRoom(ctx context.Context, request *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error) {
	from, err := r.authorizeCaller(ctx)
	if err != nil {
		return nil, err
	}
	return r.TURN.Hold(from, request)
}

// HoldRoomAt calls HoldRoom on an ingress, which may be this machine.
func (r *Router) HoldRoomAt(ctx context.Context, ingress trust.Device, request *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error) {
	if ingress.ID == r.Host.Machine.ID {
		return r.TURN.Hold(ingress.ID, request)
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	service, closeClient := r.ingressClient(ingress)
	defer closeClient()
	answer, err := service.HoldRoom(ctx, request)
	// The ingress's own refusals have a hint.
	if err != nil && (ctx.Err() != nil || fault.KindOf(err) == fault.Unavailable && fault.Of(err).Hint == "") {
		return nil, fault.New(fault.Unavailable, "the ingress %s does not answer", ingress.Name).Try("warren ping %s", ingress.Name).
			Says(fault.IngressSilent, ingress.Name)
	}
	return answer, err
}
