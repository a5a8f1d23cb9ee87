package shell

import (
	"context"
	"fmt"
	"os"
	"sync"
)

// maxDirect is how many bytes of input may bypass the inbox before they are counted as consumed.
const maxDirect = 4 << 10

// inbox buffers the input that the process has not read yet, at most one flow control window. While
// it is empty, keystrokes are written directly to stdin, which saves waking a goroutine.
type inbox struct {
	stdin    *os.File
	received *receiveWindow
	ready    chan struct{} // signals new data, or the end of input
	reopened chan struct{} // signals that reopenInput has undone the end

	mu      sync.Mutex
	data    []byte
	writing bool // the data that nextInput returned is still being written
	direct  int  // bytes that bypassed the buffer since nextInput last returned data
	ended   bool
}

func newInbox(stdin *os.File) *inbox {
	return &inbox{stdin: stdin, received: &receiveWindow{}, ready: make(chan struct{}, 1), reopened: make(chan struct{}, 1)}
}

// add accepts a frame of the technician's input. It never waits for the process.
func (i *inbox) add(f frame) error {
	i.mu.Lock()
	defer i.mu.Unlock()

	if i.ended {
		return fmt.Errorf("input after its end: %w", errFrame)
	}
	if err := i.received.acceptFrame(f); err != nil {
		return err
	}

	if !i.writing && len(i.data) == 0 && i.direct+len(f.data) <= maxDirect {
		n := writeNow(i.stdin, f.data)
		i.direct += n
		f.data = f.data[n:]
	}
	if len(f.data) > 0 {
		i.data = append(i.data, f.data...)
		trySignal(i.ready)
	}
	return nil
}

// markEnded records the end of input, after checking its total length.
func (i *inbox) markEnded(total uint64) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.received.totalReceived() != total {
		return fmt.Errorf("input ends at %d, got %d: %w", total, i.received.totalReceived(), errFrame)
	}

	i.ended = true
	trySignal(i.ready)
	return nil
}

// reopenInput undoes the end of input, for a session that takes a terminal over.
func (i *inbox) reopenInput() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.ended {
		i.ended = false
		trySignal(i.reopened)
	}
}

// nextInput waits for input, and also returns how many bytes have bypassed the inbox. After the
// last input, it returns no data and ended is true.
func (i *inbox) nextInput(ctx context.Context) (data []byte, direct int, ended bool) {
	for {
		i.mu.Lock()
		data = i.data
		i.data = nil
		ended = i.ended
		i.writing = len(data) > 0
		if i.writing {
			direct = i.direct
			i.direct = 0
		}
		i.mu.Unlock()

		if len(data) > 0 || ended {
			return data, direct, ended
		}
		select {
		case <-i.ready:
		case <-ctx.Done():
			return nil, 0, false
		}
	}
}
