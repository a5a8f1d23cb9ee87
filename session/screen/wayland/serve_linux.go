package wayland

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"warren/session/screen"
	"warren/session/screen/wayland/compositor"
	"warren/session/screen/words"
	"warren/session/screen/x11"
)

const (
	// helperWord is the last argument of the program where it is a helper.
	helperWord       = "wayland-helper"
	memoryDescriptor = 3

	// compositorTime is how long the compositor may take over a request, and pictureTime over
	// the first picture.
	compositorTime = 10 * time.Second
	pictureTime    = 4 * time.Second
)

// RunHelper is main for this program where a Backend has started it, and gives the exit code.
// Otherwise ours is false, and it has done nothing.
func RunHelper(args []string) (code int, ours bool) {
	if len(args) != 2 || args[1] != helperWord {
		return 0, false
	}
	conn, socketErr := net.FileConn(os.Stdin)
	memory, memoryErr := unix.Mmap(memoryDescriptor, 0, sharedBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err := errors.Join(socketErr, memoryErr); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is for the node alone: %v\n", helperWord, err)
		return 1, true
	}
	h := &helper{node: newChannel(conn), memory: memory, windows: map[uint64]context.CancelFunc{}}
	h.serve()
	return 0, true
}

// helper is the state of a helper process. One goroutine serves all requests.
type helper struct {
	node       *channel
	memory     []byte
	compositor int32 // its process ID at the greeting
	capture    *capture
	windows    map[uint64]context.CancelFunc // of questions and notices, by request
}

// capture is a desktop that is being shown.
type capture struct {
	desktop compositor.Desktop
	canvas  *canvas
	stop    context.CancelFunc
	ended   chan struct{}
	err     error // why it has ended
	buttons uint32
}

// serve does what the node asks until it hangs up. Other goroutines end with the process.
func (h *helper) serve() {
	defer h.endCapture()
	for {
		var r request
		if h.node.receive(&r) != nil {
			return
		}
		switch r.Op {
		case opAsk, opTell:
			h.present(r)
		case opCancel:
			if cancel := h.windows[r.ID]; cancel != nil {
				cancel()
			}
		default:
			answer, err := h.do(r)
			answer.ID = r.ID
			answer.Outcome = outcomeOf(err)
			h.node.send(answer)
		}
	}
}

// present shows the question or the notice until it is answered or cancelled.
func (h *helper) present(r request) {
	ctx, cancel := context.WithCancel(context.Background())
	h.windows[r.ID] = cancel
	xwayland := x11.Xwayland{Compositor: h.compositor}
	go func() {
		var err error
		if r.Op == opAsk {
			err = xwayland.Ask(ctx, r.Watching)
		} else {
			err = xwayland.Tell(ctx, r.Watching, r.Row)
		}
		h.node.send(report{ID: r.ID, Outcome: outcomeOf(err)})
	}()
}

func (h *helper) do(r request) (report, error) {
	ctx, cancel := context.WithTimeout(context.Background(), compositorTime)
	defer cancel()
	switch {
	case r.Op == opGreet:
		desktop, pid, err := compositor.Connect(ctx, r.Options, &canvas{node: h.node})
		if err != nil {
			return report{}, err
		}
		defer desktop.Close()
		h.compositor = pid
		return report{Desktop: desktop.Name()}, nil
	case r.Op == opLayout:
		layout, err := h.layout(ctx, r.Options)
		return report{Layout: layout}, err
	case !h.capture.runs(): // the input was meant for a picture that is gone
		return report{}, nil
	case r.Op == opCopy:
		err := h.capture.desktop.Offer(ctx, r.Copy)
		if err != nil && !errors.Is(err, screen.ErrUnable) {
			err = screen.Unable(words.NotCopied.Say(err.Error()))
		}
		return report{}, err
	}
	// If input fails, the capture ends. The next opLayout connects again, and reports the cause.
	if err := h.capture.input(ctx, r); err != nil {
		h.capture.awaitEnd(time.Second)
	}
	return report{}, nil
}

// layout describes the picture, and begins a capture unless one runs.
func (h *helper) layout(ctx context.Context, o compositor.Options) (*screen.Layout, error) {
	if !h.capture.runs() {
		if h.capture != nil && errors.Is(h.capture.err, screen.ErrStopped) {
			return nil, screen.ErrStopped
		}
		h.endCapture()
		if err := h.beginCapture(ctx, o); err != nil {
			return nil, err
		}
	}
	c := h.capture
	layout := &screen.Layout{Size: c.canvas.picture.Size, Monitors: c.canvas.monitors, Limits: c.desktop.Limits()}
	blank := c.canvas.blank()
	if len(blank) == len(layout.Monitors) {
		return nil, &screen.Unavailable{Said: words.NoPicture.Say()}
	}
	for _, name := range blank {
		layout.Limits = append(layout.Limits, words.MonitorOff.Say(name))
	}
	return layout, nil
}

// beginCapture connects to the compositor and waits for its first pictures.
func (h *helper) beginCapture(ctx context.Context, o compositor.Options) error {
	c := &capture{canvas: &canvas{node: h.node}, ended: make(chan struct{})}
	desktop, pid, err := compositor.Connect(ctx, o, c.canvas)
	if err != nil {
		return err
	}
	err = c.canvas.arrange(h.memory, desktop.Monitors())
	if pid != h.compositor { // whoever agreed has logged out
		err = screen.ErrGone
	}
	if err != nil {
		desktop.Close()
		return err
	}
	c.desktop = desktop
	running, stop := context.WithCancel(context.Background())
	c.stop = stop
	h.capture = c
	go func() { // endCapture waits for it
		c.err = desktop.Run(running)
		if errors.Is(c.err, screen.ErrStopped) && len(c.canvas.blank()) == len(c.canvas.monitors) {
			c.err = errors.New("the compositor has ended the capture before its first picture")
		}
		close(c.ended)
		h.node.send(report{Changed: true, Stopped: errors.Is(c.err, screen.ErrStopped)})
	}()
	select {
	case <-c.canvas.complete:
	case <-time.After(pictureTime):
	case <-c.ended:
		return c.err
	}
	return nil
}

// endCapture also releases the buttons, which not every compositor does for a client that has left.
func (h *helper) endCapture() {
	c := h.capture
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), partingTime)
	defer cancel()
	_ = c.hold(ctx, 0) // nothing is held where no compositor is
	c.stop()
	<-c.ended
	c.desktop.Close()
	h.capture = nil
}

func (c *capture) runs() bool {
	if c == nil {
		return false
	}
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

// awaitEnd gives the capture time to end for a reason of its own, and then ends it.
func (c *capture) awaitEnd(patience time.Duration) {
	late := time.AfterFunc(patience, c.stop)
	defer late.Stop()
	<-c.ended
}

func (c *capture) input(ctx context.Context, r request) error {
	switch r.Op {
	case opStrike:
		return c.desktop.Strike(ctx, r.Strokes)
	case opPoint:
		monitor, pixel := c.canvas.locate(r.At)
		if err := c.desktop.Move(ctx, monitor, pixel); err != nil {
			return err
		}
		return c.hold(ctx, r.Buttons)
	case opScroll:
		return c.scroll(ctx, r.Notches)
	default:
		return fmt.Errorf("the request %q is unknown", r.Op)
	}
}

// hold presses and releases buttons, so that exactly these bits of ScreenPointer are held.
func (c *capture) hold(ctx context.Context, buttons uint32) error {
	const (
		left    = 0x110
		right   = 0x111
		middle  = 0x112
		back    = 0x113
		forward = 0x114
	)
	for bit, code := range []uint32{left, middle, right, back, forward} {
		mask := uint32(1) << bit
		if c.buttons&mask == buttons&mask {
			continue
		}
		if err := c.desktop.Click(ctx, code, buttons&mask != 0); err != nil {
			return err
		}
		c.buttons ^= mask
	}
	return nil
}

// scroll takes the notches of screen.Wheel, which are X11's buttons 4 to 7.
func (c *capture) scroll(ctx context.Context, notches []byte) error {
	const (
		up   = 4
		left = 6
	)
	for _, button := range notches {
		axis := compositor.Vertical
		step := 1
		if button >= left {
			axis = compositor.Horizontal
		}
		if button == up || button == left {
			step = -1
		}
		if err := c.desktop.Scroll(ctx, axis, step); err != nil {
			return err
		}
	}
	return nil
}
