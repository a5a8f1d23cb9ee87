package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/peertls"
)

// Time is how far another machine's clock is from this one's.
type Time struct {
	// Offset is how far the other clock is ahead, and Within is the margin of error.
	Offset, Within time.Duration
}

// ControllerTime asks a controller at the addresses what time it is.
func ControllerTime(ctx context.Context, via *webproxy.Proxy, key identity.NodeKey, id identity.NodeID, addresses []string) (Time, error) {
	hc, t := newHTTPClient(via, key, id, peertls.Node, addresses)
	defer t.CloseIdleConnections()
	return measureClockOffset(ctx, hc)
}

// PeerTime asks a peer inside the overlay what time it is.
func PeerTime(ctx context.Context, dial func(context.Context) (net.Conn, error)) (Time, error) {
	t := peertls.Transport(dial)
	defer t.CloseIdleConnections()
	return measureClockOffset(ctx, &http.Client{Transport: t})
}

// measureClockOffset sends a request and reads the Date header, which every response carries in
// whole seconds (RFC 9110, 6.6.1). It does not matter that the requested page does not exist.
func measureClockOffset(ctx context.Context, hc *http.Client) (Time, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://time/", nil)
	if err != nil {
		return Time{}, fmt.Errorf("ask for the time: %w", err)
	}

	began := time.Now()
	resp, err := hc.Do(req)
	if err != nil {
		var cause interface{ Unwrap() error }
		if errors.As(err, &cause) { // drop the URL, which means nothing to users
			err = cause.Unwrap()
		}
		return Time{}, err
	}
	_ = resp.Body.Close()
	roundTrip := time.Since(began)

	remoteTime, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return Time{}, fmt.Errorf("the answer tells no time: %w", err)
	}

	const half = time.Second / 2 // the header truncates the fraction of a second
	return Time{Offset: remoteTime.Add(half).Sub(began.Add(roundTrip / 2)), Within: half + roundTrip/2}, nil
}
