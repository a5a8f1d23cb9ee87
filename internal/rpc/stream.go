package rpc

import (
	"errors"
	"io"
)

// receiver is the generated client's end of a stream on which a service sends messages of type M.
type receiver[M any] interface {
	Receive() (*M, error)
	Close() error
}

// Stream reads a service's messages in a loop, as a bufio.Scanner reads lines:
//
//	stream, err := rpc.Open(client.Watch(ctx, request))
//	...
//	for stream.Receive() {
//		use(stream.Msg())
//	}
//	return stream.Err()
type Stream[M any] struct {
	source  receiver[M]
	message *M
	err     error
}

// Open wraps a generated client's stream in a Stream. It takes both results of the call that opens
// the stream.
func Open[M any](source receiver[M], err error) (*Stream[M], error) {
	if err != nil {
		return nil, err
	}
	return &Stream[M]{source: source}, nil
}

// Receive waits for the next message. It returns false once the stream has ended.
func (s *Stream[M]) Receive() bool {
	if s.err == nil {
		s.message = nil // Release the last message, which may be large, before a wait that may be long.
		s.message, s.err = s.source.Receive()
	}
	return s.err == nil
}

// Msg returns the message of the last Receive, or nil if Receive returned false.
func (s *Stream[M]) Msg() *M { return s.message }

// Err returns the error that ended the stream, or nil if the service ended it normally.
func (s *Stream[M]) Err() error {
	if errors.Is(s.err, io.EOF) {
		return nil
	}
	return s.err
}

// Close abandons the stream. It may be called while Receive waits.
func (s *Stream[M]) Close() error { return s.source.Close() }
