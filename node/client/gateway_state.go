package client

import (
	"context"
	"net"
	"net/http"

	"connectrpc.com/connect"

	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/mesh/identity"
	"warren/node/peertls"
)

// NewGatewayState speaks to a gateway as NewPeer does, of how it fares.
func NewGatewayState(dial func(context.Context) (net.Conn, error)) (gatewayv1connect.StateServiceClient, func()) {
	t := peertls.Transport(dial)
	opts := append(Options(), connect.WithReadMaxBytes(2*identity.MaxPayload))
	return gatewayv1connect.NewStateServiceClient(&http.Client{Transport: t}, "http://peer", opts...), t.CloseIdleConnections
}
