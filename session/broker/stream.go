package broker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"warren/internal/safetext"
	"warren/session"
)

const (
	// flushStallTimeout is how long Close waits for the other side to acknowledge any more data.
	flushStallTimeout = 5 * time.Second
	// closeTimeout is how long Close waits in total.
	closeTimeout = time.Minute
	// quickCloseTimeout applies instead if the session was ended for a reason or by the technician.
	quickCloseTimeout = 500 * time.Millisecond
	// endMark begins the text message that ends a stream; a reason may follow.
	// Everything else travels in binary messages.
	endMark = "end"
	// unavailableMark precedes the reason of an end that is not a refusal.
	unavailableMark = "\x01"
)

// stream is a session.Paced on the data channel of a WebRTC connection.
type stream struct {
	link   *link
	sender *sender

	sendMu     sync.Mutex // held while a message is handed to SCTP
	probeTimer *time.Timer
	probeDelay time.Duration

	receiveMu sync.Mutex
	buffer    []byte

	mu      sync.Mutex
	err     error         // why the stream is over, nil while it is not
	ended   chan struct{} // closed when err is set
	closed  chan struct{} // closed when Close has finished
	endOnce sync.Once
}

func newStream(l *link) *stream {
	s := &stream{
		link: l, sender: l.path.sender, buffer: make([]byte, session.MaxMessage),
		ended: make(chan struct{}), closed: make(chan struct{}),
	}
	s.sender.startPacing(l.roundTrip)
	l.raw.OnBufferedAmountLow(s.handleAck)
	l.whenLost(s.interruptRead)
	return s
}

// interruptRead wakes a blocked Receive, so that it checks its context and the link.
func (s *stream) interruptRead() { _ = s.link.raw.SetReadDeadline(time.Unix(1, 0)) }

// Receive implements session.Stream.
func (s *stream) Receive(ctx context.Context) ([]byte, error) {
	s.receiveMu.Lock()
	defer s.receiveMu.Unlock()
	for {
		if err := s.endError(); err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}

		stop := context.AfterFunc(ctx, s.interruptRead)
		n, text, err := s.link.raw.ReadDataChannel(s.buffer)
		stop()
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			// The read was interrupted by ctx, by an earlier call's context, or by losing the peer.
			_ = s.link.raw.SetReadDeadline(time.Time{})
			select {
			case <-s.link.peerLost: // every message that arrived has already been read
				s.markEnded(session.ErrLost)
			default:
			}
		case err != nil:
			s.link.markChannelEnded() // pion's own report may come after the caller has closed the stream
			s.markEnded(session.ErrLost)
		case text:
			s.markEnded(parseEndMessage(s.buffer[:n]))
		case n > 0:
			return append([]byte(nil), s.buffer[:n]...), nil
		}
	}
}

// Close implements session.Stream.
func (s *stream) Close() error {
	endWithin(closeTimeout, s, "")
	return nil
}

// Lost returns a channel that is closed when the peer has vanished.
func (s *stream) Lost() <-chan struct{} { return s.link.peerLost }

// Drop closes the stream without a final message, so the peer sees it as lost.
func (s *stream) Drop() {
	s.markEnded(session.ErrLost)
	s.link.close()
}

// End sends the final message, unless the stream has ended already, and closes the connection.
func (s *stream) End(ctx context.Context, message []byte) {
	s.endOnce.Do(func() {
		defer close(s.closed)
		if s.endError() == nil {
			s.sendEndMessage(ctx, message)
		}
		s.markEnded(io.EOF)
		s.link.close()
	})
	<-s.closed
}

// sendEndMessage sends the final message after all others, and waits until the other side has it.
func (s *stream) sendEndMessage(ctx context.Context, message []byte) {
	const isText = true
	s.sendMu.Lock()
	err := s.writeMessage(message, isText)
	s.sendMu.Unlock()
	if err != nil {
		return
	}
	s.flush(ctx)
}

// flush waits until the other side has acknowledged all sent data, stops making progress, or ctx
// ends. It also waits until the channel is accepted, because SCTP acknowledges data before that,
// and pion accepts no channel of an association that has ended.
func (s *stream) flush(ctx context.Context) {
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()

	unacked := s.link.channel.BufferedAmount()
	lastProgress := time.Now()
	for (unacked > 0 || s.link.awaitingAccept.Load()) && time.Since(lastProgress) < flushStallTimeout {
		select {
		case <-poll.C:
		case <-s.ended:
			return
		case <-s.link.peerLost:
			return
		case <-s.link.channelEnded:
			return
		case <-ctx.Done():
			return
		}

		if buffered := s.link.channel.BufferedAmount(); buffered < unacked {
			unacked = buffered
			lastProgress = time.Now()
		}
	}
}

// markEnded records why the stream is over. Only the first reason is kept.
func (s *stream) markEnded(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
		close(s.ended)
	}
}

func (s *stream) endError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// parseEndMessage returns the error that a text message stands for. Any text ends the stream.
func parseEndMessage(text []byte) error {
	if len(text) > len(endMark) && len(text) <= len(endMark)+session.MaxReason && string(text[:len(endMark)]) == endMark {
		reason, unavailable := bytes.CutPrefix(text[len(endMark):], []byte(unavailableMark))
		return &session.EndError{Reason: safetext.Printable(string(reason), ' '), Unavailable: unavailable}
	}
	return io.EOF
}

// encodeEndReason returns the reason in the form that parseEndMessage decodes to e.
func encodeEndReason(e *session.EndError) string {
	if e.Unavailable {
		return unavailableMark + e.Reason
	}
	return e.Reason
}
