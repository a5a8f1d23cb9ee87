package shell

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
)

const (
	// Window is the flow control limit: how many bytes of a channel (stdin, stdout or stderr) may
	// be sent but not yet consumed.
	Window = 256 << 10
	// wideWindow replaces Window for commands over TCP, so that bulk data can fill high-latency
	// links.
	wideWindow = 4 << 20
	// ackEvery is how much is consumed between two acknowledgements.
	ackEvery = Window / 4
)

// sendWindow is the sender's flow control for one channel. It counts sent and acknowledged bytes.
type sendWindow struct {
	mu     sync.Mutex
	sent   uint64
	acked  uint64
	window int
	credit credit        // replaces window, unless it is the zero value
	moved  chan struct{} // closed and replaced when a limit changes
}

func newSendWindow() *sendWindow { return &sendWindow{window: Window, moved: make(chan struct{})} }

// reserveBytes blocks until the window has free space, reserves up to n bytes, and returns their
// offset and number. It fails when ctx ends or done is closed. done may be nil.
func (s *sendWindow) reserveBytes(ctx context.Context, done <-chan struct{}, n int) (uint64, int, error) {
	for {
		select {
		case <-done:
			return 0, 0, io.ErrClosedPipe
		default:
		}

		s.mu.Lock()
		offset := s.sent
		free := s.freeBytes()
		moved := s.moved
		if free > 0 {
			n = min(n, free)
			s.sent += uint64(n)
			s.mu.Unlock()
			return offset, n, nil
		}
		s.mu.Unlock()

		select {
		case <-moved:
		case <-done:
			return 0, 0, io.ErrClosedPipe
		case <-ctx.Done():
			return 0, 0, context.Cause(ctx)
		}
	}
}

func (s *sendWindow) freeBytes() int {
	unacked := int(s.sent - s.acked)
	if s.credit.batch == 0 {
		return s.window - unacked
	}

	// A batch is not cut to fit the credit, which would make the frames ever smaller.
	if waiting := int(s.sent - s.credit.forwarded); waiting >= s.credit.batch {
		return 0
	}
	return s.credit.window - unacked
}

func (s *sendWindow) setCredit(c credit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit = c
	s.notifyMoved()
}

// batchSize returns how many bytes to read from the program at once.
func (s *sendWindow) batchSize() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(cmp.Or(s.credit.batch, readSize), readSize)
}

// replayLimit returns how much of the output a client that reconnects may need again.
func (s *sendWindow) replayLimit() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(int(s.sent-s.acked), Window)
}

// ack records that all bytes before offset are consumed.
func (s *sendWindow) ack(offset uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if offset > s.sent {
		return fmt.Errorf("acknowledges %d of %d bytes: %w", offset, s.sent, errFrame)
	}
	if offset > s.acked {
		s.acked = offset
		s.notifyMoved()
	}
	return nil
}

func (s *sendWindow) notifyMoved() {
	close(s.moved)
	s.moved = make(chan struct{})
}

func (s *sendWindow) setWindow(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window = n
	s.notifyMoved()
}

// awaitDrained waits until no more than Window is unacknowledged.
func (s *sendWindow) awaitDrained(ctx context.Context) error {
	for {
		s.mu.Lock()
		unacked := s.sent - s.acked
		moved := s.moved
		s.mu.Unlock()
		if unacked <= Window {
			return nil
		}

		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// rewindTo prepares to send output again to a client that resumes. It marks the bytes from offset
// on as unacknowledged, but at most the last limit of them, and returns the offset of the first.
func (s *sendWindow) rewindTo(offset uint64, limit int) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked = max(offset, s.sent-min(s.sent, uint64(limit)))
	s.credit = credit{}
	s.notifyMoved()
	return s.acked
}

// totalSent returns how many bytes were sent.
func (s *sendWindow) totalSent() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent
}

// receiveWindow is the receiver's flow control for one channel. It counts received, consumed and
// acknowledged bytes.
type receiveWindow struct {
	mu       sync.Mutex
	received uint64
	consumed uint64
	acked    uint64
	wide     bool // the limit is wideWindow
}

func (r *receiveWindow) widen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wide = true
}

// acceptFrame counts a data frame, after checking that it is the next one and fits the window.
func (r *receiveWindow) acceptFrame(f frame) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if f.offset != r.received {
		return fmt.Errorf("%s at %d where %d is due: %w", f.channel, f.offset, r.received, errFrame)
	}
	unread := r.received - r.consumed + uint64(len(f.data))
	if unread > wideWindow || (unread > Window && !r.wide) {
		return fmt.Errorf("%s beyond the window: %w", f.channel, errFrame)
	}

	r.received += uint64(len(f.data))
	return nil
}

// markConsumed counts n more bytes as consumed. It reports whether an acknowledgement is due, and
// for which offset.
func (r *receiveWindow) markConsumed(n int) (offset uint64, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.consumed = min(r.consumed+uint64(n), r.received)
	if r.consumed-r.acked < ackEvery {
		return 0, false
	}

	r.acked = r.consumed
	return r.consumed, true
}

// totalReceived returns how many bytes have arrived.
func (r *receiveWindow) totalReceived() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.received
}

// byteCounts returns how many bytes have arrived, and how many of them are consumed.
func (r *receiveWindow) byteCounts() (received, consumed uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.received, r.consumed
}
