package rpc

import (
	"context"
	"errors"
	"io"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
)

// HTTPClient sends requests, as *http.Client does.
type HTTPClient = connecthttp.HTTPClient

// Client returns the Connect client that the constructors of generated clients take. Several
// services can share it.
func Client(httpClient HTTPClient, baseURL string, options ...Option) *connect.Client {
	s := newSettings(options)
	return connect.NewClient(transport{connecthttp.NewTransport(peekingClient{httpClient}, baseURL, s.httpOptions...), s.callInterceptors})
}

// transport adds interceptors and hints to the library's transport.
type transport struct {
	http         connect.Transport
	interceptors []Interceptor
}

// NewClientStream implements connect.Transport.
func (t transport) NewClientStream(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
	if spec.StreamType == connect.StreamTypeUnary {
		return &unaryCall{call: func(request, response any) error {
			return runIntercepted(ctx, t.interceptors, spec.Procedure, func(ctx context.Context) error {
				return t.callOnce(ctx, spec, request, response)
			})
		}}, nil
	}

	if spec.StreamType == connect.StreamTypeServer {
		return t.openWaitingStream(ctx, spec)
	}

	// The client sends on this stream, so open it at once.
	stream, err := t.openStream(ctx, spec)
	if err != nil {
		return nil, err
	}
	if err := stream.SendHeaders(); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, stream.Close())
	}
	return stream, nil
}

// openStream opens a stream whose errors carry the service's hints.
func (t transport) openStream(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
	stream, err := t.http.NewClientStream(ctx, spec)
	if err != nil {
		return nil, err
	}

	call, _ := connect.CallInfoForClientContext(ctx) // connect.Client has attached it
	call.ResponseHeader().Delete(HintHeader)         // an earlier attempt may have left one
	return hintedStream{stream, call}, nil
}

// callOnce makes one attempt at a unary call.
func (t transport) callOnce(ctx context.Context, spec connect.Spec, request, response any) error {
	stream, err := t.openStream(ctx, spec)
	if err != nil {
		return err
	}
	defer stream.Close()

	// If Send returns io.EOF, the service has stopped reading, and Receive returns the reason.
	if err := stream.Send(request); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	return stream.Receive(response)
}

// unaryCall is the connect.ClientStream of a unary call. It holds the request back until Receive,
// so that interceptors run around the whole call.
type unaryCall struct {
	call    func(request, response any) error
	request any
}

func (c *unaryCall) Send(request any) error {
	c.request = request
	return nil
}

func (c *unaryCall) Receive(response any) error { return c.call(c.request, response) }

func (*unaryCall) SendHeaders() error { return nil }

func (*unaryCall) CloseSend() error { return nil }

func (*unaryCall) Close() error { return nil }
