package session

import (
	"context"
	"io"
)

// bulk is a Stream that moves many messages at a time.
type bulk interface {
	ReadBytes(ctx context.Context, p []byte) (int, error)
	WriteBytes(ctx context.Context, p []byte) (int, error)
}

// Bytes is s without the boundaries of its messages, until ctx ends. One
// goroutine may read while another writes; do not call Receive after Read.
func Bytes(ctx context.Context, s Stream) io.ReadWriteCloser {
	b, ok := s.(bulk)
	if !ok {
		b = &oneByOne{stream: s}
	}
	return byteStream{s, ctx, b}
}

type byteStream struct {
	io.Closer
	ctx  context.Context //nolint:containedctx // Read and Write take none
	bulk bulk
}

func (b byteStream) Read(p []byte) (int, error)  { return b.bulk.ReadBytes(b.ctx, p) }
func (b byteStream) Write(p []byte) (int, error) { return b.bulk.WriteBytes(b.ctx, p) }

type oneByOne struct {
	stream Stream
	rest   []byte
}

func (o *oneByOne) ReadBytes(ctx context.Context, p []byte) (n int, err error) {
	if len(o.rest) == 0 {
		if o.rest, err = o.stream.Receive(ctx); err != nil {
			return 0, err
		}
	}
	n = copy(p, o.rest)
	o.rest = o.rest[n:]
	return n, nil
}

func (o *oneByOne) WriteBytes(ctx context.Context, p []byte) (int, error) {
	for n := 0; n < len(p); n += MaxMessage {
		if err := o.stream.Send(ctx, p[n:min(n+MaxMessage, len(p))]); err != nil {
			return n, err
		}
	}
	return len(p), nil
}
