package terminal

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"warren/session/shell"
)

// maxBuffered is how many bytes of input are buffered without a link before write blocks.
const maxBuffered = 4 * shell.Window

// inputBuffer carries a shell's input across reconnections. It keeps all bytes that the device may
// not have received: the unsent bytes, and the last shell.Window bytes that were sent. Keystrokes
// therefore need no acknowledgement.
type inputBuffer struct {
	mu          sync.Mutex // held while sending, to keep the input in order
	changed     sync.Cond
	startOffset uint64 // the offset of buf[0] in the whole input
	buf         []byte
	// sawEOF is true once the input has ended.
	sawEOF bool
	closed bool        // no more links follow
	unsent atomic.Bool // atomic, because a blocked send holds mu
	// send and sendEnd are nil without a link.
	send    func([]byte) error
	sendEnd func() error
}

func (in *inputBuffer) write(p []byte) error {
	in.mu.Lock()
	defer in.mu.Unlock()

	for in.send == nil && len(in.buf) > maxBuffered && !in.closed {
		in.changed.Wait()
	}
	if in.closed {
		return io.ErrClosedPipe
	}

	in.buf = append(in.buf, p...)
	in.sendTail(p)
	return nil
}

func (in *inputBuffer) writeEOF() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.sawEOF = true
	in.sendTail(nil)
}

// sendTail sends tail, which is the last part of buf, and then the end of input if that is due. If
// sending fails, sendTail drops the link and reports nothing: the link's reader finds out why.
func (in *inputBuffer) sendTail(tail []byte) {
	if in.send == nil || in.send(tail) != nil || in.sawEOF && in.sendEnd() != nil {
		in.send = nil
		in.sendEnd = nil
		if len(tail) > 0 {
			in.unsent.Store(true)
		}
		return
	}

	in.unsent.Store(false)
	// All but the last window has reached the device. Discard that part once it exceeds a window
	// itself.
	if received := len(in.buf) - shell.Window; received > shell.Window {
		in.startOffset += uint64(received)
		in.buf = append(in.buf[:0], in.buf[received:]...)
	}
}

// attachLink sends the input that the device has not received over l. Later input also goes over l,
// until ctx ends.
func (in *inputBuffer) attachLink(ctx context.Context, l *Link, isFirstLink bool) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.changed.Broadcast()

	// Attached.Input is how many bytes of input the device has received. It must lie within the
	// buffer.
	deviceOffset := l.Attached.GetInput()
	if isFirstLink {
		in.startOffset = deviceOffset
	}
	if deviceOffset < in.startOffset || deviceOffset-in.startOffset > uint64(len(in.buf)) {
		return fmt.Errorf("the device claims %d bytes of input, which is not what was sent", deviceOffset)
	}

	in.send = func(p []byte) error { return l.Write(ctx, p) }
	in.sendEnd = func() error { return l.CloseStdin(ctx) }
	in.sendTail(in.buf[deviceOffset-in.startOffset:])
	return nil
}

func (in *inputBuffer) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.changed.Broadcast()
}
