package framed

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"time"

	"warren/session"
)

// A frame is a type byte, a 16-bit length and a body. Only message frames reach the caller of
// Receive. The others are heartbeats, out-of-band notes for a callback, and the end of the stream.

// smallBuffer is the size of an idle stream's read buffer, in bytes.
const smallBuffer = 1 << 10

// Receive implements session.Stream.
func (s *Stream) Receive(ctx context.Context) ([]byte, error) {
	s.receiveMu.Lock()
	defer s.receiveMu.Unlock()

	if err := s.awaitMessage(ctx); err != nil {
		return nil, err
	}
	return bytes.Clone(s.takeBody()), nil
}

// ReadBytes fills p from the messages that have arrived, for session.Bytes.
func (s *Stream) ReadBytes(ctx context.Context, p []byte) (int, error) {
	s.receiveMu.Lock()
	defer s.receiveMu.Unlock()

	if len(s.rest) == 0 {
		if err := s.awaitMessage(ctx); err != nil {
			return 0, err
		}
	}

	n := 0
	for n < len(p) && (len(s.rest) > 0 || s.peekType() == frameMessage) {
		if len(s.rest) == 0 {
			s.rest = s.takeBody()
		}
		copied := copy(p[n:], s.rest)
		n += copied
		s.rest = s.rest[copied:]
	}
	return n, nil
}

// Relay forwards messages until src ends, and returns the error of src's Receive. If sending to dst
// fails it returns nil, since the reader of dst learns the reason.
func Relay(ctx context.Context, dst, src session.Stream) error {
	source, ok := src.(*Stream)
	if sink, both := dst.(*Stream); ok && both {
		return source.relayFrames(ctx, sink)
	}

	for {
		message, err := src.Receive(ctx)
		if err != nil || dst.Send(ctx, message) != nil {
			return err
		}
	}
}

// relayFrames forwards frames straight from the read buffer, in batches.
func (s *Stream) relayFrames(ctx context.Context, to *Stream) error {
	s.receiveMu.Lock()
	defer s.receiveMu.Unlock()

	for {
		if err := s.awaitMessage(ctx); err != nil {
			return err
		}

		all := s.unread
		for s.peekType() == frameMessage {
			s.takeBody()
		}
		if to.writeFrames(ctx, frameMessage, func() []byte { return all[:len(all)-len(s.unread)] }) != nil {
			return nil
		}
	}
}

// discardInput reads and drops messages until the stream is over.
func (s *Stream) discardInput() {
	s.receiveMu.Lock()
	defer s.receiveMu.Unlock()

	s.rest = nil
	for s.awaitMessage(context.Background()) == nil {
		s.takeBody()
	}
}

// awaitMessage handles control frames until the next frame is a complete message.
func (s *Stream) awaitMessage(ctx context.Context) error {
	for {
		if err := s.endError(); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		switch s.peekType() {
		case incomplete:
			s.fillBuffer(ctx)
		case frameMessage:
			return nil
		case frameHeartbeat:
			s.takeBody()
			if len(s.unread) == 0 && len(s.buffer) > smallBuffer { // the stream is idle, so free a grown buffer
				s.buffer = nil
				s.unread = nil
			}
		case frameNote:
			note := s.takeBody()
			if s.cfg.Noted != nil {
				s.cfg.Noted(note)
			}
		case frameEnd:
			endErr := io.EOF
			if reason := s.takeBody(); len(reason) > 0 && s.cfg.Ended != nil {
				endErr = s.cfg.Ended(reason) // converts the peer's reason to an error
			}
			s.closeWithError(endErr)
		default: // malformed or unknown: close the connection as lost
			s.Drop()
		}
	}
}

// The results of peekType that are not frame types.
const (
	incomplete byte = 0
	malformed  byte = 0xff
)

// peekType returns the type of the next frame, without consuming it.
func (s *Stream) peekType() byte {
	if len(s.unread) < headerSize {
		return incomplete
	}

	switch kind, n := s.unread[0], int(binary.BigEndian.Uint16(s.unread[1:])); {
	case kind == incomplete, n > session.MaxMessage, kind == frameMessage && n == 0:
		return malformed
	case len(s.unread) < headerSize+n:
		return incomplete
	default:
		return kind
	}
}

// takeBody consumes the frame that peekType has found, and returns its body, which is valid until
// the next fillBuffer.
func (s *Stream) takeBody() []byte {
	end := headerSize + int(binary.BigEndian.Uint16(s.unread[1:]))
	body := s.unread[headerSize:end]
	s.unread = s.unread[end:]
	return body
}

// fillBuffer reads once from the connection. It first grows the buffer if the last read filled it.
func (s *Stream) fillBuffer(ctx context.Context) {
	if len(s.unread) == cap(s.unread) && len(s.buffer) < batchSize {
		s.buffer = make([]byte, max(smallBuffer, 4*len(s.buffer)))
	}
	kept := copy(s.buffer, s.unread)

	stop := context.AfterFunc(ctx, func() { _ = s.queue.SetReadDeadline(pastDeadline()) })
	s.readWaiting.Store(true) // only time spent waiting here counts as the peer's silence
	n, err := s.conn.Read(s.buffer[kept:])
	s.readWaiting.Store(false)
	stop()

	s.unread = s.buffer[:kept+n]
	switch {
	case n > 0:
		s.silentTicks.Store(0)
	case errors.Is(err, os.ErrDeadlineExceeded): // interrupted by ctx, or by an earlier call's context
		_ = s.queue.SetReadDeadline(time.Time{})
	case err != nil:
		s.Drop()
	}
}
