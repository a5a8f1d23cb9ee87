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
	from    receiver[M]
	message *M
	err     error
}

// Open takes both results of a generated client's call that opens a stream.
func Open[M any](from receiver[M], err error) (*Stream[M], error) {
	if err != nil {
		return nil, err
	}
	return &Stream[M]{from: from}, nil
}

// Receive waits for the next message. It returns false once the stream has ended.
func (s *Stream[M]) Receive() bool {
	if s.err == nil {
		s.message = nil // the wait may be long, and the last message large
		s.message, s.err = s.from.Receive()
	}
	return s.err == nil
}

// Msg is the message of the last Receive, and nil if that returned false.
func (s *Stream[M]) Msg() *M { return s.message }

// Err is the error that ended the stream, and nil if the service ended it in good order.
func (s *Stream[M]) Err() error {
	if errors.Is(s.err, io.EOF) {
		return nil
	}
	return s.err
}

// Close abandons the stream. It may be called while Receive waits.
func (s *Stream[M]) Close() error { return s.from.Close() }
