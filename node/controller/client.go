package controller

import (
	"context"

	"connectrpc.com/connect"

	"warren/node/caller"
	"warren/node/client"
)

// Client is a client of one of the controllers' services, which asks as this machine.
func Client[C any](way connect.HTTPClient, newClient func(connect.HTTPClient, string, ...connect.ClientOption) C) C {
	return newClient(way, URL, client.Options()...)
}

// ClientFor is Client, if the local caller of ctx may ask about the fleet.
func ClientFor[C any](ctx context.Context, keys caller.Keys, way connect.HTTPClient, newClient func(connect.HTTPClient, string, ...connect.ClientOption) C) (C, error) {
	if err := keys.Reader(ctx); err != nil {
		var none C
		return none, err
	}
	return Client(way, newClient), nil
}
