package session

import (
	"context"
	"io"
)

// bulkStream is implemented by a Stream that can read or write many messages in one call.
type bulkStream interface {
	ReadBytes(ctx context.Context, p []byte) (int, error)
	WriteBytes(ctx context.Context, p []byte) (int, error)
}

// Bytes returns s as a byte stream without message boundaries, which works until ctx ends. One
// goroutine may read while another writes. Do not call Receive after Read.
func Bytes(ctx context.Context, s Stream) io.ReadWriteCloser {
	b, ok := s.(bulkStream)
	if !ok {
		b = &bulkAdapter{stream: s}
	}
	return byteStream{s, ctx, b}
}

type byteStream struct {
	io.Closer
	ctx  context.Context //nolint:containedctx // Read and Write take none
	bulk bulkStream
}

func (b byteStream) Read(p []byte) (int, error)  { return b.bulk.ReadBytes(b.ctx, p) }
func (b byteStream) Write(p []byte) (int, error) { return b.bulk.WriteBytes(b.ctx, p) }

// bulkAdapter implements bulkStream on any Stream, one message at a time.
type bulkAdapter struct {
	stream Stream
	unread []byte // the rest of the last message received
}

func (a *bulkAdapter) ReadBytes(ctx context.Context, p []byte) (n int, err error) {
	if len(a.unread) == 0 {
		if a.unread, err = a.stream.Receive(ctx); err != nil {
			return 0, err
		}
	}

	n = copy(p, a.unread)
	a.unread = a.unread[n:]
	return n, nil
}

func (a *bulkAdapter) WriteBytes(ctx context.Context, p []byte) (int, error) {
	for n := 0; n < len(p); n += MaxMessage {
		if err := a.stream.Send(ctx, p[n:min(n+MaxMessage, len(p))]); err != nil {
			return n, err
		}
	}
	return len(p), nil
}
