package controller

import (
	"context"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/client"
)

// Client returns a client of one of the controllers' services. Its requests are made as this
// machine.
func Client[C any](transport rpc.HTTPClient, newClient func(*connect.Client) C) C {
	return newClient(rpc.Client(transport, URL, client.Options()...))
}

// ClientFor returns a client of one of the controllers' services, after checking that the local
// user in ctx may query the controllers.
func ClientFor[C any](ctx context.Context, keys caller.Keys, transport rpc.HTTPClient, newClient func(*connect.Client) C) (C, error) {
	if err := keys.Reader(ctx); err != nil {
		var zero C
		return zero, err
	}
	return Client(transport, newClient), nil
}
