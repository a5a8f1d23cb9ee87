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

// The node (warren's agent) starts one helper process for each remote desktop session on Wayland.
// The helper runs as the desktop's user. It reads requests from the socket on its standard input,
// writes the captured pixels into shared memory, and sends reports: responses, and updates.

const (
	// helperCommand is the argument that makes this binary run as a helper.
	helperCommand    = "wayland-helper"
	memoryDescriptor = 3 // the inherited file descriptor of the shared memory

	// compositorTimeout is how long the compositor may take for a request, and firstFrameTimeout
	// for the first frame.
	compositorTimeout = 10 * time.Second
	firstFrameTimeout = 4 * time.Second
)

// RunHelper is the main function of the helper process, which captures and controls a Wayland
// desktop for the node. It returns the exit code. If args are not a helper's, it does nothing, and
// handled is false.
func RunHelper(args []string) (code int, handled bool) {
	if len(args) != 2 || args[1] != helperCommand {
		return 0, false
	}

	conn, socketErr := net.FileConn(os.Stdin)
	memory, memoryErr := unix.Mmap(memoryDescriptor, 0, sharedBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err := errors.Join(socketErr, memoryErr); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is for the node alone: %v\n", helperCommand, err)
		return 1, true
	}

	h := &helper{node: newChannel(conn), memory: memory, windows: map[uint64]context.CancelFunc{}}
	h.serveRequests()
	return 0, true
}

// helper is the state of a helper process. One goroutine serves all requests.
type helper struct {
	node          *channel
	memory        []byte
	compositorPID int32 // recorded at the first request, opGreet
	capture       *capture
	windows       map[uint64]context.CancelFunc // closes consent dialogs and banners, by request ID
}

// capture is a desktop that is being shown.
type capture struct {
	desktop compositor.Desktop
	canvas  *canvas // joins the monitors' frames in the shared memory
	stop    context.CancelFunc
	ended   chan struct{}
	err     error  // why it has ended
	buttons uint32 // the pointer buttons that are down
}

// serveRequests handles the node's requests until it hangs up. Other goroutines end with the
// process.
func (h *helper) serveRequests() {
	defer h.endCapture()
	for {
		var r request
		if h.node.receive(&r) != nil {
			return
		}

		switch r.Op {
		case opAskConsent, opShowBanner:
			h.startWindow(r)
		case opCancel:
			if cancel := h.windows[r.ID]; cancel != nil {
				cancel()
			}
		default:
			response, err := h.handleRequest(r)
			response.ID = r.ID
			response.Outcome = outcomeOf(err)
			h.node.send(response)
		}
	}
}

// startWindow shows the consent dialog or the banner until it is answered or cancelled.
func (h *helper) startWindow(r request) {
	ctx, cancel := context.WithCancel(context.Background())
	h.windows[r.ID] = cancel
	xwayland := x11.Xwayland{Compositor: h.compositorPID} // both windows are drawn through Xwayland
	go func() {
		var err error
		if r.Op == opAskConsent {
			err = xwayland.Ask(ctx, r.Watching)
		} else {
			err = xwayland.Tell(ctx, r.Watching, r.Row, func(shown bool) { h.node.send(report{BannerShown: &shown}) })
		}
		h.node.send(report{ID: r.ID, Outcome: outcomeOf(err)})
	}()
}

func (h *helper) handleRequest(r request) (report, error) {
	ctx, cancel := context.WithTimeout(context.Background(), compositorTimeout)
	defer cancel()

	switch {
	case r.Op == opGreet: // only check that the desktop can be shown
		desktop, pid, err := compositor.Connect(ctx, r.Options, &canvas{node: h.node})
		if err != nil {
			return report{}, err
		}
		defer desktop.Close()
		h.compositorPID = pid
		return report{Desktop: desktop.Name()}, nil
	case r.Op == opLayout:
		layout, err := h.currentLayout(ctx, r.Options)
		return report{Layout: layout}, err
	case !h.capture.isRunning(): // the input was meant for a picture that is gone
		return report{}, nil
	case r.Op == opCopy: // put the technician's content on the desktop's clipboard
		err := h.capture.desktop.Offer(ctx, r.Copy)
		if err != nil && !errors.Is(err, screen.ErrUnable) {
			err = screen.Unable(words.NotCopied.Say(err.Error()))
		}
		return report{}, err
	}

	// If input fails, the capture ends. The next opLayout connects again, and reports the cause.
	if err := h.capture.applyInput(ctx, r); err != nil {
		h.capture.awaitEnd(time.Second)
	}
	return report{}, nil
}

// currentLayout describes the picture, and begins a capture unless one is running.
func (h *helper) currentLayout(ctx context.Context, o compositor.Options) (*screen.Layout, error) {
	if !h.capture.isRunning() {
		// Never restart a capture that the local user has stopped.
		if h.capture != nil && errors.Is(h.capture.err, screen.ErrStopped) {
			return nil, screen.ErrStopped
		}
		h.endCapture()
		if err := h.beginCapture(ctx, o); err != nil {
			return nil, err
		}
	}

	// Monitors without a picture are listed as limitations. If none has one, the session fails.
	c := h.capture
	layout := &screen.Layout{Size: c.canvas.picture.Size, Monitors: c.canvas.monitors, Limits: c.desktop.Limits()}
	blank := c.canvas.unpaintedMonitors()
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

	err = c.canvas.setMonitors(h.memory, desktop.Monitors())
	if pid != h.compositorPID { // the user who gave consent has logged out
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
		// An end before any picture counts as a failure, and not as the local user's decision.
		if errors.Is(c.err, screen.ErrStopped) && len(c.canvas.unpaintedMonitors()) == len(c.canvas.monitors) {
			c.err = errors.New("the compositor has ended the capture before its first picture")
		}
		close(c.ended)
		// Changed makes the node send opLayout again, unless the user has stopped the capture.
		h.node.send(report{Changed: true, Stopped: errors.Is(c.err, screen.ErrStopped)})
	}()

	select {
	case <-c.canvas.complete: // every monitor has a picture
	case <-time.After(firstFrameTimeout): // currentLayout reports the blank monitors
	case <-c.ended:
		return c.err
	}
	return nil
}

// endCapture stops the capture. It releases the buttons first, because not every compositor does so
// for a client that has left.
func (h *helper) endCapture() {
	c := h.capture
	if c == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), exitTimeout)
	defer cancel()
	_ = c.setButtons(ctx, 0) // if the compositor is gone, nothing is left to release

	c.stop()
	<-c.ended
	c.desktop.Close()
	h.capture = nil
}

func (c *capture) isRunning() bool {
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
func (c *capture) awaitEnd(timeout time.Duration) {
	timer := time.AfterFunc(timeout, c.stop)
	defer timer.Stop()
	<-c.ended
}

func (c *capture) applyInput(ctx context.Context, r request) error {
	switch r.Op {
	case opKeys:
		return c.desktop.Strike(ctx, r.Strokes)
	case opPoint:
		monitor, pixel := c.canvas.locatePixel(r.At)
		if err := c.desktop.Move(ctx, monitor, pixel); err != nil {
			return err
		}
		return c.setButtons(ctx, r.Buttons)
	case opScroll:
		return c.turnWheel(ctx, r.Notches)
	default:
		return fmt.Errorf("the request %q is unknown", r.Op)
	}
}

// setButtons presses and releases buttons, so that exactly these bits of ScreenPointer are held.
func (c *capture) setButtons(ctx context.Context, buttons uint32) error {
	// Linux's evdev button codes.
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

// turnWheel applies the notches of screen.Wheel, which are X11's buttons 4 to 7.
func (c *capture) turnWheel(ctx context.Context, notches []byte) error {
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
