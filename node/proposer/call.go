package proposer

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"

	"warren/node/client"
	"warren/node/fault"
)

// callController sends a request to a controller, and classifies a missing response. If the request
// cannot have arrived, the error has the reason client.Unreached.
func callController(ctx context.Context, call func(context.Context) error) error {
	var connected, sent atomic.Bool
	err := call(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:      func(httptrace.GotConnInfo) { connected.Store(true) },
		WroteRequest: func(w httptrace.WroteRequestInfo) { sent.CompareAndSwap(false, w.Err == nil) },
	}))

	// Because sets the error's machine-readable reason, and Try a hint for the user.
	switch {
	case err == nil:
		return nil
	case isKeyRefused(err):
		return fault.New(fault.Unavailable, "it does not know this machine as a member").Because(client.Unreached)
	case fault.Of(err).Reason == "broken" && !sent.Load(): // the connection broke before the request
		return fault.New(fault.Unavailable, "it closed the connection").Because(client.Unreached)
	case !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled):
		return err
	case !connected.Load():
		return fault.New(fault.Unavailable, "there was not enough time to reach one").Because(client.Unreached)
	}
	return fault.New(fault.Unavailable, "a controller was asked, but did not answer in time").
		Try("check whether it took effect, then again if needed").Because("late").Says(fault.InDoubt)
}

// isKeyRefused reports whether err is a TLS alert that rejects this machine's key, as from a
// controller that has not heard of a new member yet. In TLS 1.3 the alert comes after the handshake
// seems to have succeeded.
func isKeyRefused(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error" && op.Err.Error() == "tls: bad certificate"
}

// moreInformativeError returns the error that better explains why no controller responded. That is
// err, unless ctx has ended and there is an earlier error.
func moreInformativeError(ctx context.Context, earlier, err error) error {
	if earlier != nil && ctx.Err() != nil {
		return earlier
	}
	return err
}
