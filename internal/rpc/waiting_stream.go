package rpc

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"

	"connectrpc.com/connect/v2"
)

// waitingStream calls the library's Receive only once a message has begun to arrive. The library
// takes a buffer from a pool before it waits, and another call may have grown that buffer to 8 MiB.
// A stream that is silent for hours would hold it all that time.
type waitingStream struct {
	connect.ClientStream
	// body is nil until the response has come.
	body *atomic.Pointer[peekedBody]
}

// bodyKey is the context key under which a waitingStream passes its body pointer to peekingClient.
type bodyKey struct{}

// openWaitingStream opens a stream on which a service sends messages.
func (t transport) openWaitingStream(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
	body := &atomic.Pointer[peekedBody]{}
	stream, err := t.openStream(context.WithValue(ctx, bodyKey{}, body), spec)
	if err != nil {
		return nil, err
	}
	return waitingStream{stream, body}, nil
}

func (s waitingStream) Receive(message any) error {
	if body := s.body.Load(); body != nil {
		body.peek()
	}
	return s.ClientStream.Receive(message)
}

// peekingClient is an HTTP client that hands the body of a response to the waitingStream that made
// the request.
type peekingClient struct{ HTTPClient }

func (c peekingClient) Do(r *http.Request) (*http.Response, error) {
	streamBody, isStream := r.Context().Value(bodyKey{}).(*atomic.Pointer[peekedBody])
	if !isStream {
		return c.HTTPClient.Do(r)
	}

	// Remove the value from the context. A handler in this process gets the request's context, and
	// may make calls of its own with it.
	res, err := c.HTTPClient.Do(r.WithContext(context.WithValue(r.Context(), bodyKey{}, nil)))
	if err != nil {
		return nil, err
	}

	body := &peekedBody{ReadCloser: res.Body}
	res.Body = body
	streamBody.Store(body)
	return res, nil
}

// peekedBody is a response body that can wait for its next byte without consuming it.
type peekedBody struct {
	io.ReadCloser
	next [1]byte
	// peeked is 1 while next holds a byte that Read has still to return, and otherwise 0. err is
	// the error that Read returns after that byte.
	peeked int
	err    error
}

// peek blocks until the next byte or an error has arrived.
func (b *peekedBody) peek() {
	if b.peeked == 0 && b.err == nil {
		b.peeked, b.err = b.ReadCloser.Read(b.next[:])
	}
}

func (b *peekedBody) Read(p []byte) (int, error) {
	switch {
	case b.peeked > 0:
		n := copy(p, b.next[:])
		b.peeked -= n
		return n, nil
	case b.err != nil:
		return 0, b.err
	}
	return b.ReadCloser.Read(p)
}
