package controller

import (
	"context"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/client"
)

// Client is a client of one of the controllers' services, which asks as this machine.
func Client[C any](way rpc.HTTPClient, newClient func(*connect.Client) C) C {
	return newClient(rpc.Client(way, URL, client.Options()...))
}

// ClientFor is Client, if the local caller of ctx may ask about the fleet.
func ClientFor[C any](ctx context.Context, keys caller.Keys, way rpc.HTTPClient, newClient func(*connect.Client) C) (C, error) {
	if err := keys.Reader(ctx); err != nil {
		var none C
		return none, err
	}
	return Client(way, newClient), nil
}
