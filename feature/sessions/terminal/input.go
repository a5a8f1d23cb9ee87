package terminal

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"warren/session/shell"
)

// maxKept is how much input is kept before a writer has to wait for a link.
const maxKept = 4 * shell.Window

// input is a shell's input across its links. It keeps what the device may lack:
// what is unsent, and the last window of what was sent. So no keystroke needs an
// acknowledgement.
type input struct {
	mu      sync.Mutex // held while sending, which keeps the order
	changed sync.Cond
	start   uint64 // the offset of kept
	kept    []byte
	ended   bool
	over    bool        // no link follows
	unsent  atomic.Bool // read without mu, which a blocked send holds
	// send and sendEnd are nil without a link.
	send    func([]byte) error
	sendEnd func() error
}

func (in *input) write(p []byte) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.send == nil && len(in.kept) > maxKept && !in.over {
		in.changed.Wait()
	}
	if in.over {
		return io.ErrClosedPipe
	}
	in.kept = append(in.kept, p...)
	in.pass(p)
	return nil
}

func (in *input) end() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.ended = true
	in.pass(nil)
}

// pass sends the end of kept. Why a link fails is for its reader to find out.
func (in *input) pass(p []byte) {
	if in.send == nil || in.send(p) != nil || in.ended && in.sendEnd() != nil {
		in.send = nil
		in.sendEnd = nil
		if len(p) > 0 {
			in.unsent.Store(true)
		}
		return
	}
	in.unsent.Store(false)
	if arrived := len(in.kept) - shell.Window; arrived > shell.Window {
		in.start += uint64(arrived)
		in.kept = append(in.kept[:0], in.kept[arrived:]...)
	}
}

// attach sends what the device lacks, and all that follows, until ctx ends.
func (in *input) attach(ctx context.Context, l *Link, first bool) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.changed.Broadcast()
	has := l.Attached.GetInput()
	if first {
		in.start = has
	}
	if has < in.start || has-in.start > uint64(len(in.kept)) {
		return fmt.Errorf("the device claims %d bytes of input, which is not what was sent", has)
	}
	in.send = func(p []byte) error { return l.Write(ctx, p) }
	in.sendEnd = func() error { return l.CloseStdin(ctx) }
	in.pass(in.kept[has-in.start:])
	return nil
}

func (in *input) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.over = true
	in.changed.Broadcast()
}
