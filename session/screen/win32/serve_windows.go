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

// The node (warren's service) cannot reach a user's screen, so for each remote desktop viewer it
// starts this binary again, as a helper inside that user's Windows session. The helper reads JSON
// requests from one pipe, and writes reports (responses and updates) to another.

// helperCommand is the first argument that makes this binary run as a screen helper. It is followed
// by the node's process ID, its creation time, and its handles of the two pipes.
const helperCommand = "screen-helper"

// RunHelper is the main function of the helper process, which captures the screen and injects input
// inside a Windows session. It returns the exit code. If args are not a helper's, it does nothing,
// and handled is false.
func RunHelper(args []string) (code int, handled bool) {
	if len(args) != 6 || args[1] != helperCommand {
		return 0, false
	}

	in, out, err := fetchPipes(args[2:])
	if err != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is for the node alone: %v\n", helperCommand, err)
		return 1, true
	}

	useRealPixels()                         // no DPI scaling
	callProc(immDisableIME, math.MaxUint32) // on all threads: the user's input methods would run as SYSTEM
	serveRequests(in, out)
	return 0, true
}

// fetchPipes duplicates the two pipe handles from the node. Only the node's own account may do
// that.
func fetchPipes(args []string) (in, out *os.File, err error) {
	var n [4]uint64
	for i := range n {
		if n[i], err = strconv.ParseUint(args[i], 10, 64); err != nil {
			return nil, nil, err
		}
	}

	nodePID := uint32(n[0])
	nodeCreatedAt := n[1]
	nodeHandles := n[2:]

	node, err := windows.OpenProcess(windows.PROCESS_DUP_HANDLE|windows.PROCESS_QUERY_LIMITED_INFORMATION, false, nodePID)
	if err != nil {
		return nil, nil, fmt.Errorf("open the node: %w", err)
	}
	defer windows.CloseHandle(node) //nolint:errcheck // it was only read

	// Another creation time means that the process ID has been reused.
	if createdAt, err := creationTime(node); err != nil || createdAt != nodeCreatedAt {
		return nil, nil, errors.Join(errors.New("the node has ended"), err)
	}

	var pipes [2]*os.File
	for i := range pipes {
		var h windows.Handle
		if err := windows.DuplicateHandle(node, windows.Handle(nodeHandles[i]), windows.CurrentProcess(), &h, 0, false, windows.DUPLICATE_SAME_ACCESS); err != nil {
			return nil, nil, fmt.Errorf("fetch a pipe: %w", err)
		}
		pipes[i] = os.NewFile(uintptr(h), "pipe")
	}
	return pipes[0], pipes[1], nil
}

// reporter writes to the node, from any goroutine.
type reporter struct {
	mu      sync.Mutex
	encoder *json.Encoder
}

func (r *reporter) sendReport(update report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.encoder.Encode(update) // serveRequests notices when the node is gone
}

// sendResponse reports the outcome of a request, if the node is waiting for it.
func (r *reporter) sendResponse(to request, err error) {
	if to.ID != 0 {
		r.sendReport(report{ID: to.ID, Outcome: outcomeOf(err)})
	}
}

// serveRequests handles the node's requests until the pipe closes, and then releases all keys. The
// other threads end with the process, since they may be waiting for other programs.
func serveRequests(in io.Reader, out io.Writer) {
	node := &reporter{encoder: json.NewEncoder(out)}

	// The queues hold all requests that a node has in flight, so a hung thread blocks no other.
	const queueSize = 16
	toCapturer := make(chan request, queueSize)
	toInjector := make(chan request, queueSize)
	toClipboard := make(chan request, queueSize)

	released := make(chan struct{})
	go newCapturer(node.sendReport).run(toCapturer)
	go (&clipboard{node: node}).run(toClipboard)
	go func() {
		defer close(released)
		(&injector{node: node}).run(toInjector, toCapturer)
	}()

	cancelByID := map[uint64]context.CancelFunc{}
	for decoder := json.NewDecoder(in); ; {
		var r request
		if decoder.Decode(&r) != nil {
			break
		}
		switch r.Op {
		case opGreet: // the node checks that the helper runs
			node.sendResponse(r, nil)
		case opLayout, opFrameRead:
			toCapturer <- r
		case opInput, opSuspendInput, opReleaseStuck:
			toInjector <- r
		case opCopy, opWatchClipboard:
			toClipboard <- r
		case opLock:
			_, err := tryProc(lockWorkStation)
			node.sendResponse(r, err)
		case opAskConsent, opShowBanner, opBlock:
			cancelByID[r.ID] = startWindow(node, r)
		case opCancel:
			if cancel := cancelByID[r.ID]; cancel != nil {
				cancel()
			}
		default: // the binary has been replaced since the node started
			node.sendResponse(r, fmt.Errorf("the program on disk does not know %q; restart the node", r.Op))
		}
	}

	close(toInjector)
	<-released
}

// startWindow shows the consent dialog or a banner until it is answered or cancelled.
func startWindow(node *reporter, r request) context.CancelFunc {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		switch r.Op {
		case opAskConsent:
			wakeMonitors()
			node.sendResponse(r, askConsent(ctx, r.Watching, screen.AskTime))
		case opBlock:
			node.sendResponse(r, blockInput(ctx, r, func() { node.sendReport(report{Blocked: true}) }))
		default:
			node.sendResponse(r, showBanner(ctx, r.Watching, r.Row, func(shown bool) { node.sendReport(report{BannerShown: &shown}) }))
		}
	}()
	return cancel
}
