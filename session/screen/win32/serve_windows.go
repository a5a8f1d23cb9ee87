package win32

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"sync"

	"golang.org/x/sys/windows"

	"warren/session/screen"
)

// helperWord is the first argument of the program where it is a helper. Then come the node's
// process ID, when it started, and its handles of the two pipes.
const helperWord = "screen-helper"

// RunHelper is main for this program where a backend has started it, and gives the exit code.
// Otherwise ours is false, and it has done nothing.
func RunHelper(args []string) (code int, ours bool) {
	if len(args) != 6 || args[1] != helperWord {
		return 0, false
	}
	in, out, err := fetchPipes(args[2:])
	if err != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is for the node alone: %v\n", helperWord, err)
		return 1, true
	}
	useRealPixels()
	call(immDisableIME, math.MaxUint32) // on all threads: the user's input methods would run as SYSTEM
	serve(in, out)
	return 0, true
}

// fetchPipes copies two handles out of the node, which only the node's own account may.
func fetchPipes(args []string) (in, out *os.File, err error) {
	var n [4]uint64
	for i := range n {
		if n[i], err = strconv.ParseUint(args[i], 10, 64); err != nil {
			return nil, nil, err
		}
	}
	node, err := windows.OpenProcess(windows.PROCESS_DUP_HANDLE|windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(n[0]))
	if err != nil {
		return nil, nil, fmt.Errorf("open the node: %w", err)
	}
	defer windows.CloseHandle(node) //nolint:errcheck // it was only read
	if born, err := birth(node); err != nil || born != n[1] {
		return nil, nil, errors.Join(errors.New("the node has ended"), err)
	}
	var pipes [2]*os.File
	for i := range pipes {
		var h windows.Handle
		if err := windows.DuplicateHandle(node, windows.Handle(n[2+i]), windows.CurrentProcess(), &h, 0, false, windows.DUPLICATE_SAME_ACCESS); err != nil {
			return nil, nil, fmt.Errorf("fetch a pipe: %w", err)
		}
		pipes[i] = os.NewFile(uintptr(h), "pipe")
	}
	return pipes[0], pipes[1], nil
}

// reporter writes to the node, from any goroutine.
type reporter struct {
	mu sync.Mutex
	to *json.Encoder
}

func (r *reporter) report(news report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.to.Encode(news) // serve sees that the node is gone
}

// answer reports the end of a request that waits for it.
func (r *reporter) answer(to request, err error) {
	if to.ID != 0 {
		r.report(report{ID: to.ID, Outcome: outcomeOf(err)})
	}
}

// serve does what the node asks until it hangs up or dies, and then lets go of all keys. The
// other threads end with the process, since they may be waiting for other programs.
func serve(in io.Reader, out io.Writer) {
	node := &reporter{to: json.NewEncoder(out)}
	// Room for what a node has under way, so that a thread that hangs holds up no other.
	const room = 16
	toCapturer := make(chan request, room)
	toHands := make(chan request, room)
	toClipboard := make(chan request, room)
	released := make(chan struct{})
	go newCapturer(node.report).run(toCapturer)
	go (&clipboard{node: node}).run(toClipboard)
	go func() {
		defer close(released)
		(&hands{node: node}).run(toHands, toCapturer)
	}()
	shown := map[uint64]context.CancelFunc{}
	for decoder := json.NewDecoder(in); ; {
		var r request
		if decoder.Decode(&r) != nil {
			break
		}
		switch r.Op {
		case opGreet:
			node.answer(r, nil)
		case opLayout, opTaken:
			toCapturer <- r
		case opInput, opRest, opSweep:
			toHands <- r
		case opCopy, opWatch:
			toClipboard <- r
		case opAsk, opTell:
			shown[r.ID] = present(node, r)
		case opCancel:
			if cancel := shown[r.ID]; cancel != nil {
				cancel()
			}
		default:
			node.answer(r, fmt.Errorf("the program on disk does not know %q; restart the node", r.Op))
		}
	}
	close(toHands)
	<-released
}

// present shows the question or the banner until it is answered or cancelled.
func present(node *reporter, r request) context.CancelFunc {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		if r.Op == opAsk {
			wakeMonitors()
			node.answer(r, ask(ctx, r.Watching, screen.AskTime))
		} else {
			node.answer(r, tell(ctx, r.Watching, r.Row))
		}
	}()
	return cancel
}
