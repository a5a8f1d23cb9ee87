package client

import (
	"context"
	"net"
	"net/http"

	"connectrpc.com/connect/v2"

	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/peertls"
)

// PeerDial connects to a member's peer port. The tunnel has proven who answers.
type PeerDial = func(context.Context) (net.Conn, error)

// PeerService returns a client of one peer service, and a function that closes it.
func PeerService[C any](dial PeerDial, newClient func(*connect.Client) C, opts ...rpc.Option) (C, func()) {
	t := peertls.Transport(dial)
	return newClient(rpc.Client(&http.Client{Transport: t}, "http://peer", append(Options(), opts...)...)), t.CloseIdleConnections
}

// NewPeer speaks to a member inside the overlay.
func NewPeer(dial PeerDial) (warrenv1connect.PeerServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewPeerServiceClient)
}

// NewNews speaks to a member about what all agree on.
func NewNews(dial PeerDial) (warrenv1connect.NewsServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewNewsServiceClient)
}

// NewPeerTerminals asks a member about the terminals it holds.
func NewPeerTerminals(dial PeerDial) (warrenv1connect.PeerTerminalServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewPeerTerminalServiceClient)
}

// NewPeerUsers asks a member as whom one can work there.
func NewPeerUsers(dial PeerDial) (warrenv1connect.PeerUserServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewPeerUserServiceClient)
}

// NewPeerClients asks a gateway about its WireGuard clients.
func NewPeerClients(dial PeerDial) (gatewayv1connect.PeerClientServiceClient, func()) {
	return PeerService(dial, gatewayv1connect.NewPeerClientServiceClient)
}

// NewGatewayState asks a gateway for its state.
func NewGatewayState(dial PeerDial) (gatewayv1connect.StateServiceClient, func()) {
	return PeerService(dial, gatewayv1connect.NewStateServiceClient, rpc.ReadLimit(2*identity.MaxPayload))
}
