package rpc

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"

	"connectrpc.com/connect/v2"
)

// waitingStream calls the library's Receive only once a message has begun to arrive. The library
// takes a pooled buffer before it waits, and that may have grown to 8 MiB for another call. A stream
// that is silent for hours would keep it.
type waitingStream struct {
	connect.ClientStream
	// body is nil until the response has come.
	body *atomic.Pointer[peekedBody]
}

type bodyKey struct{}

// openWaiting opens a stream on which a service sends messages.
func (t transport) openWaiting(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
	body := &atomic.Pointer[peekedBody]{}
	stream, err := t.open(context.WithValue(ctx, bodyKey{}, body), spec)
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

// peekingClient hands the body of a response to the waitingStream that has asked for it.
type peekingClient struct{ HTTPClient }

func (c peekingClient) Do(r *http.Request) (*http.Response, error) {
	stream, isStream := r.Context().Value(bodyKey{}).(*atomic.Pointer[peekedBody])
	if !isStream {
		return c.HTTPClient.Do(r)
	}
	// A handler in this process gets the request's context, and may make calls of its own.
	res, err := c.HTTPClient.Do(r.WithContext(context.WithValue(r.Context(), bodyKey{}, nil)))
	if err != nil {
		return nil, err
	}
	body := &peekedBody{ReadCloser: res.Body}
	res.Body = body
	stream.Store(body)
	return res, nil
}

// peekedBody can wait for its next byte without taking it.
type peekedBody struct {
	io.ReadCloser
	next [1]byte
	// peeked is the length of next that Read has still to return, and err what follows it.
	peeked int
	err    error
}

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
