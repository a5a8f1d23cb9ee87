package shell

import (
	"context"
	"fmt"
	"os"
	"sync"
)

// maxDirect is how much input may bypass the inbox before it is accounted for.
const maxDirect = 4 << 10

// inbox holds input that the process has not taken yet, at most a window.
// Keystrokes bypass it while it is empty, which saves waking a goroutine.
type inbox struct {
	stdin    *os.File
	received *receiver
	ready    chan struct{}
	reopened chan struct{}

	mu      sync.Mutex
	data    []byte
	writing bool // what next gave is not written yet
	direct  int  // bytes that have bypassed it since then
	ended   bool
}

func newInbox(stdin *os.File) *inbox {
	return &inbox{stdin: stdin, received: &receiver{}, ready: make(chan struct{}, 1), reopened: make(chan struct{}, 1)}
}

func (i *inbox) add(f frame) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.ended {
		return fmt.Errorf("input after its end: %w", errFrame)
	}
	if err := i.received.take(f); err != nil {
		return err
	}
	if !i.writing && len(i.data) == 0 && i.direct+len(f.data) <= maxDirect {
		n := writeNow(i.stdin, f.data)
		i.direct += n
		f.data = f.data[n:]
	}
	if len(f.data) > 0 {
		i.data = append(i.data, f.data...)
		wake(i.ready)
	}
	return nil
}

func (i *inbox) finish(total uint64) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.received.total() != total {
		return fmt.Errorf("input ends at %d, got %d: %w", total, i.received.total(), errFrame)
	}
	i.ended = true
	wake(i.ready)
	return nil
}

// reopen takes back the end of input, for whoever takes a terminal over.
func (i *inbox) reopen() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.ended {
		i.ended = false
		wake(i.reopened)
	}
}

// next waits for input, and also tells how much has bypassed the inbox. After the
// last of it, it gives none and ended.
func (i *inbox) next(ctx context.Context) (data []byte, direct int, ended bool) {
	for {
		i.mu.Lock()
		data = i.data
		i.data = nil
		ended = i.ended
		if i.writing = len(data) > 0; i.writing {
			direct, i.direct = i.direct, 0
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
