package shell

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/holder"
)

// The holder is a process beside the node that keeps terminals running when a connection drops or
// the node restarts. One technician, the owner, types into a terminal, and colleagues may watch it.
// A client attaches in one of two ways. A reconnect continues at the byte where that client left
// off. A takeover starts afresh from the recent output, and displaces any other client.

// To force a repaint, a program is given a wrong terminal size for redrawTime. While it prints
// nothing, the wait is repeated, up to redrawWaits times.
const (
	redrawTime  = 200 * time.Millisecond
	redrawWaits = 15
)

// heldTerminal is a terminal in the holder. It receives the program's frames (protocol messages) in
// the technician's place: it keeps the recent output, and forwards the frames while somebody is
// attached. Without its owner it passes through these states, after limits.pause and limits.keep:
//
//	attached <--> detached --pause--> dropping output --keep--> hung up
//	    ^-----------------------------------'
type heldTerminal struct {
	bridge *processBridge // connects to the program, and does the flow control
	limits limits
	hangUp context.CancelFunc // ends the program

	mu                  sync.Mutex
	info                *warrenv1.HeldTerminal
	owner               *holderv1.Owner
	offeredTo           *holderv1.Owner // a colleague who may become the owner by a takeover, or nil
	offeredBy           string          // the name of the person who offered that handover
	formerOwner         string
	conn                *holder.Conn // the owner's; nil while detached
	ownerSubscribed     bool         // conn has asked to be told who is watching
	watchers            []*watcher
	unannouncedWatchers []string // the watchers that the owner may not have been told of yet
	generation          uint64   // increases with each takeover, so displaced clients cannot reconnect
	history             history
	exit                *frame // nil while the program runs
	dropping            bool   // output is acknowledged at once, so the program does not wait
	hungUp              bool
	columns             uint16
	rows                uint16
	awaitsRepaint       bool // the program is slow to repaint; input ends the wait
	timer               *time.Timer
}

// Send implements frameSink. It passes a frame on to the owner, the history and the watchers.
func (t *heldTerminal) Send(_ context.Context, message []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != nil {
		t.conn.Send(message)
	}

	switch frameKind(message[0]) {
	case frameStdout:
		t.history.add(message[dataHeader:], t.bridge.sendWindows[Stdout].replayLimit())
		for _, w := range t.watchers {
			w.queueOutput(message[dataHeader:], &t.history)
		}
		if t.dropping {
			return t.bridge.sendWindows[Stdout].ack(t.history.endOffset())
		}
	case frameExit:
		exit, err := decodeFrame(message)
		if err != nil {
			return err
		}
		t.exit = &exit
		t.info.Exited = true
		for _, w := range t.watchers {
			w.queueLastFrame(t.exit)
		}
	default: // other frames concern only the owner
	}
	return nil
}

// attachOwner handles a request to attach. It makes c the owner's connection and sends the output
// that c has missed. If it refuses, it sends the reason and returns false.
func (t *heldTerminal) attachOwner(c *holder.Conn, req request, open *holderv1.Open) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	// The owner may take over, and so may a colleague to whom the terminal is offered. Only the
	// owner may reconnect, with the current generation. A new terminal counts as a takeover.
	takeover := req.resume.GetGeneration() == 0
	resumeOffset := req.resume.GetOutput()
	owns := sameTechnician(t.owner, open.GetOwner())
	acceptsOffer := takeover && sameTechnician(t.offeredTo, open.GetOwner())
	unauthorised := takeover && !owns && !acceptsOffer
	switch {
	case t.hungUp || resumeOffset > t.history.endOffset() || unauthorised:
		sendRefusal(c, frame{kind: frameGone})
		return false
	case !takeover && !owns: // a former owner, who was disconnected during the handover
		sendRefusal(c, dismissedFrame(session.ReasonHandedOver+t.owner.GetName()))
		return false
	case !takeover && req.resume.GetGeneration() != t.generation:
		sendRefusal(c, frame{kind: frameTaken})
		return false
	}

	// Accept the request, and displace the previous connection.
	sendReply(c, &holderv1.Reply{Terminals: []*holderv1.Terminal{t.describeLocked()}, TakesCredit: true})
	if acceptsOffer {
		t.changeOwner(open.GetOwner())
	}
	if takeover {
		t.disconnectOwner(frame{kind: frameTaken})
		t.generation++
		t.bridge.input.reopenInput()
	} else if t.conn != nil {
		t.conn.Interrupt() // the same technician's old connection, whose loss was not noticed yet
	}

	t.stopTimer()
	t.dropping = false
	t.awaitsRepaint = false
	t.conn = c
	t.ownerSubscribed = false
	t.info.Session = open.GetSession()
	t.info.Detached = 0

	// Tell the client at which offsets input and output continue. If it lacks earlier output, it
	// also needs the terminal modes that this output has set.
	attached := t.attachedMessage()
	attached.Generation = t.generation
	attached.Input, attached.InputTaken = t.bridge.input.received.byteCounts()
	replayLimit := t.bridge.sendWindows[Stdout].replayLimit()
	if takeover { // the new client may not accept a wide window
		replayLimit = Window
	}
	attached.Output = t.bridge.sendWindows[Stdout].rewindTo(max(resumeOffset, t.history.start), replayLimit)
	if takeover || attached.GetOutput() > resumeOffset {
		attached.Modes = t.history.replayFrom(attached.GetOutput())
	}
	c.Send(attachedFrame(attached))
	t.replayOutput(attached.GetOutput())

	// A client that resumes without a size keeps the terminal's size.
	if req.hasSize || req.resume == nil {
		t.columns = req.columns
		t.rows = req.rows
	}
	t.forceRepaint()
	t.announceState()
	return true
}

// attachedMessage returns the first message for both the owner and a watcher. It says that this
// holder can announce who is watching.
func (t *heldTerminal) attachedMessage() *warrenv1.ShellAttached {
	return &warrenv1.ShellAttached{Terminal: t.info.GetId(), Announces: true}
}

func (t *heldTerminal) replayOutput(offset uint64) {
	var message []byte
	for data := range slices.Chunk(t.history.data[offset-t.history.start:], maxData) {
		message = dataFrame(message, Stdout, offset, data)
		t.conn.Send(message)
		offset += uint64(len(data))
	}

	if t.exit != nil {
		t.conn.Send(t.exit.encode())
	}
}

// forceRepaint sets the terminal's size. A full-screen program gets a different size first, because
// most repaint only when the size changes.
func (t *heldTerminal) forceRepaint() {
	if !t.history.fullScreen() {
		t.restoreSize()
		return
	}

	t.bridge.process.resize(t.columns-1, t.rows)
	t.awaitRepaint(t.history.endOffset(), redrawWaits)
}

// awaitRepaint restores the size once the output has grown past offsetAtResize, or no waits are
// left.
func (t *heldTerminal) awaitRepaint(offsetAtResize uint64, waitsLeft int) {
	t.setTimer(redrawTime, func() {
		t.awaitsRepaint = waitsLeft > 1 && t.history.endOffset() == offsetAtResize
		if t.awaitsRepaint {
			t.awaitRepaint(offsetAtResize, waitsLeft-1)
		} else {
			t.restoreSize()
		}
	})
}

func (t *heldTerminal) restoreSize() {
	t.awaitsRepaint = false
	t.stopTimer()
	t.bridge.process.resize(t.columns, t.rows)
}

// serveOwner handles the owner's frames as long as c is attached.
func (t *heldTerminal) serveOwner(ctx context.Context, c *holder.Conn) {
	defer t.detachOwner(c)
	for {
		message, err := c.Receive()
		if err != nil || !t.handleOwnerFrame(ctx, c, message) {
			return
		}
	}
}

// handleOwnerFrame applies one frame from the owner, and reports whether c stays attached.
func (t *heldTerminal) handleOwnerFrame(ctx context.Context, c *holder.Conn, message []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != c {
		return false
	}

	f, err := decodeFrame(message)
	if f.kind == frameCredit { // it comes from the node, so it says nothing about the owner
		t.bridge.sendWindows[Stdout].setCredit(f.credit)
		return true
	}
	if f.kind == frameListen {
		t.subscribeOwner()
		return true
	}

	// Nobody may watch without the owner's knowledge. A client that can show announcements
	// subscribes with its first frame, frameListen.
	if t.ownerSubscribed {
		t.unannouncedWatchers = nil // the connection is alive, so the announcements have arrived
	} else if f.kind != frameHangUp {
		t.dismissWatchers(reasonUnannounced)
	}

	if t.awaitsRepaint && f.kind == frameStdin {
		t.restoreSize()
	}

	// Pass the frame to the program. A hang-up or an invalid frame ends the terminal.
	if err != nil || f.kind == frameHangUp || t.bridge.handleFrame(ctx, message) != nil {
		t.closeLocked()
		return false
	}

	if f.kind == frameResize && f.columns > 0 && f.rows > 0 {
		t.columns = f.columns
		t.rows = f.rows
		if len(t.watchers) > 0 {
			t.announceState()
		}
	}
	return true
}

func (t *heldTerminal) detachOwner(c *holder.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != c {
		return
	}
	t.markDetached()
}

// markDetached starts the timeouts of a terminal without its owner.
func (t *heldTerminal) markDetached() {
	t.conn = nil
	t.ownerSubscribed = false
	t.info.Detached = time.Now().UnixMilli()
	t.bridge.sendWindows[Stdout].setCredit(credit{})

	t.setTimer(t.limits.pause, func() {
		t.dropping = true
		_ = t.bridge.sendWindows[Stdout].ack(t.history.endOffset()) // never more than was sent
		t.setTimer(t.limits.keep-t.limits.pause, t.closeLocked)
	})
}

// close hangs the terminal up.
func (t *heldTerminal) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closeLocked()
}

func (t *heldTerminal) closeLocked() {
	t.hungUp = true
	t.disconnectOwner(frame{kind: frameGone})
	for _, w := range t.watchers {
		w.queueLastFrame(&frame{kind: frameGone})
	}

	t.stopTimer()
	t.hangUp()
}

// disconnectOwner sends a final frame to the owner's connection, if any, and ends that connection.
func (t *heldTerminal) disconnectOwner(final frame) {
	if t.conn != nil {
		t.conn.Send(final.encode())
		t.conn.Interrupt()
		t.conn = nil
		t.ownerSubscribed = false
	}
}

// setTimer replaces the terminal's only timer. The caller holds t.mu, and f runs with t.mu held.
func (t *heldTerminal) setTimer(d time.Duration, f func()) {
	t.stopTimer()

	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.timer == timer {
			f()
		}
	})
	t.timer = timer
}

func (t *heldTerminal) stopTimer() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

// describe returns the terminal's entry for lists, or nil once it is hung up.
func (t *heldTerminal) describe() *holderv1.Terminal {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hungUp {
		return nil
	}
	return t.describeLocked()
}

func (t *heldTerminal) describeLocked() *holderv1.Terminal {
	info := proto.CloneOf(t.info)
	info.Technician = t.owner.GetName()
	info.OfferedTo = t.offeredTo.GetName()
	return &holderv1.Terminal{Terminal: info, Owner: t.owner, OfferedTo: t.offeredTo, FormerOwner: t.formerOwner}
}
