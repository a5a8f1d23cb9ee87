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

// Client returns what the generated clients are made of. Several services can share it.
func Client(httpClient HTTPClient, baseURL string, options ...Option) *connect.Client {
	s := settingsOf(options)
	return connect.NewClient(transport{connecthttp.NewTransport(peekingClient{httpClient}, baseURL, s.http...), s.calls})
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
			return intercept(ctx, t.interceptors, spec.Procedure, func(ctx context.Context) error {
				return t.callOnce(ctx, spec, request, response)
			})
		}}, nil
	}
	if spec.StreamType == connect.StreamTypeServer {
		return t.openWaiting(ctx, spec)
	}
	stream, err := t.open(ctx, spec)
	if err != nil {
		return nil, err
	}
	if err := stream.SendHeaders(); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, stream.Close())
	}
	return stream, nil
}

func (t transport) open(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
	stream, err := t.http.NewClientStream(ctx, spec)
	if err != nil {
		return nil, err
	}
	call, _ := connect.CallInfoForClientContext(ctx) // connect.Client has attached it
	call.ResponseHeader().Delete(HintHeader)         // which an earlier attempt may have left
	return hintedStream{stream, call}, nil
}

func (t transport) callOnce(ctx context.Context, spec connect.Spec, request, response any) error {
	stream, err := t.open(ctx, spec)
	if err != nil {
		return err
	}
	defer stream.Close()
	// After io.EOF, Receive says why the other side has stopped reading.
	if err := stream.Send(request); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	return stream.Receive(response)
}

// unaryCall keeps the request until Receive, so that interceptors run around the whole call.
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
