package sessiontest

import (
	"context"
	"errors"

	"warren/session"
)

// Connections fakes a session's side connections on loopback. Each connection that connect opens is
// returned by accept, which can serve as session.Request.Accept.
func Connections() (
	connect func(ctx context.Context, label []byte) (session.Conn, error),
	accept func(ctx context.Context) (session.Conn, []byte, error),
) {
	type opened struct {
		conn  session.Conn
		label []byte
	}
	queue := make(chan opened)

	connect = func(ctx context.Context, label []byte) (session.Conn, error) {
		near, far, err := session.ConnPair(ctx)
		if err != nil {
			return nil, err
		}

		select {
		case queue <- opened{far, label}:
			return near, nil
		case <-ctx.Done():
			return nil, errors.Join(context.Cause(ctx), near.Close(), far.Close())
		}
	}

	accept = func(ctx context.Context) (session.Conn, []byte, error) {
		select {
		case o := <-queue:
			return o.conn, o.label, nil
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		}
	}
	return connect, accept
}
