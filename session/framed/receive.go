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

// smallBuffer is what an idle stream reads into, in bytes.
const smallBuffer = 1 << 10

// Receive implements session.Stream.
func (s *Stream) Receive(ctx context.Context) ([]byte, error) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	if err := s.await(ctx); err != nil {
		return nil, err
	}
	return bytes.Clone(s.take()), nil
}

// ReadBytes fills p from the messages that have arrived, for session.Bytes.
func (s *Stream) ReadBytes(ctx context.Context, p []byte) (int, error) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	if len(s.rest) == 0 {
		if err := s.await(ctx); err != nil {
			return 0, err
		}
	}
	n := 0
	for n < len(p) && (len(s.rest) > 0 || s.peek() == frameMessage) {
		if len(s.rest) == 0 {
			s.rest = s.take()
		}
		copied := copy(p[n:], s.rest)
		n += copied
		s.rest = s.rest[copied:]
	}
	return n, nil
}

// Relay passes messages on until from ends, and gives the error of its Receive.
// Where to takes no more it gives nil: the reason is for to's reader to find.
func Relay(ctx context.Context, to, from session.Stream) error {
	source, ok := from.(*Stream)
	if sink, both := to.(*Stream); ok && both {
		return source.relay(ctx, sink)
	}
	for {
		message, err := from.Receive(ctx)
		if err != nil || to.Send(ctx, message) != nil {
			return err
		}
	}
}

// relay passes frames on as they lie in the buffer.
func (s *Stream) relay(ctx context.Context, to *Stream) error {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	for {
		if err := s.await(ctx); err != nil {
			return err
		}
		all := s.unread
		for s.peek() == frameMessage {
			s.take()
		}
		if to.write(ctx, frameMessage, func() []byte { return all[:len(all)-len(s.unread)] }) != nil {
			return nil
		}
	}
}

// discard reads until the stream is over.
func (s *Stream) discard() {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	s.rest = nil
	for s.await(context.Background()) == nil {
		s.take()
	}
}

// await returns when the next frame is a whole message.
func (s *Stream) await(ctx context.Context) error {
	for {
		if err := s.ended(); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		switch s.peek() {
		case incomplete:
			s.fill(ctx)
		case frameMessage:
			return nil
		case frameHeartbeat:
			s.take()
			if len(s.unread) == 0 && len(s.buffer) > smallBuffer {
				s.buffer = nil
				s.unread = nil
			}
		case frameNote:
			note := s.take()
			if s.cfg.Noted != nil {
				s.cfg.Noted(note)
			}
		case frameEnd:
			why := io.EOF
			if words := s.take(); len(words) > 0 && s.cfg.Ended != nil {
				why = s.cfg.Ended(words)
			}
			s.finish(why)
		default:
			s.Drop()
		}
	}
}

// What peek gives in the place of a type.
const (
	incomplete byte = 0
	malformed  byte = 0xff
)

// peek is the type of the next frame.
func (s *Stream) peek() byte {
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

// take gives the body of the frame that peek has found, good until the next fill.
func (s *Stream) take() []byte {
	end := headerSize + int(binary.BigEndian.Uint16(s.unread[1:]))
	body := s.unread[headerSize:end]
	s.unread = s.unread[end:]
	return body
}

// fill reads once, into a larger buffer where the last read has filled it.
func (s *Stream) fill(ctx context.Context) {
	if len(s.unread) == cap(s.unread) && len(s.buffer) < batch {
		s.buffer = make([]byte, max(smallBuffer, 4*len(s.buffer)))
	}
	kept := copy(s.buffer, s.unread)
	stop := context.AfterFunc(ctx, func() { _ = s.queue.SetReadDeadline(past()) })
	s.waiting.Store(true)
	n, err := s.conn.Read(s.buffer[kept:])
	s.waiting.Store(false)
	stop()
	s.unread = s.buffer[:kept+n]
	switch {
	case n > 0:
		s.silent.Store(0)
	case errors.Is(err, os.ErrDeadlineExceeded): // of ctx, or a late one of a call before
		_ = s.queue.SetReadDeadline(time.Time{})
	case err != nil:
		s.Drop()
	}
}
