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

// PeerDial connects to a member's peer port inside the overlay. The tunnel authenticates the
// member.
type PeerDial = func(context.Context) (net.Conn, error)

// PeerService returns a client of one peer service, and a function that closes it.
func PeerService[C any](dial PeerDial, newClient func(*connect.Client) C, opts ...rpc.Option) (C, func()) {
	t := peertls.Transport(dial)
	return newClient(rpc.Client(&http.Client{Transport: t}, "http://peer", append(Options(), opts...)...)), t.CloseIdleConnections
}

// NewPeer returns a client of a member's general peer service.
func NewPeer(dial PeerDial) (warrenv1connect.PeerServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewPeerServiceClient)
}

// NewNews returns a client that fetches updates of the mesh's agreed state from a member.
func NewNews(dial PeerDial) (warrenv1connect.NewsServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewNewsServiceClient)
}

// NewPeerTerminals returns a client that asks a member about the terminals it holds.
func NewPeerTerminals(dial PeerDial) (warrenv1connect.PeerTerminalServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewPeerTerminalServiceClient)
}

// NewPeerUsers returns a client that asks a member which OS users a session can run as.
func NewPeerUsers(dial PeerDial) (warrenv1connect.PeerUserServiceClient, func()) {
	return PeerService(dial, warrenv1connect.NewPeerUserServiceClient)
}

// NewPeerClients returns a client that asks a gateway about its WireGuard clients.
func NewPeerClients(dial PeerDial) (gatewayv1connect.PeerClientServiceClient, func()) {
	return PeerService(dial, gatewayv1connect.NewPeerClientServiceClient)
}

// NewGatewayState returns a client that asks a gateway for its state.
func NewGatewayState(dial PeerDial) (gatewayv1connect.StateServiceClient, func()) {
	return PeerService(dial, gatewayv1connect.NewStateServiceClient, rpc.ReadLimit(2*identity.MaxPayload))
}
