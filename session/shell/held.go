package shell

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/session/holder"
)

// A program gets redrawTime to notice a size that is not its own, and up to
// redrawWaits times that while it stays silent.
const (
	redrawTime  = 200 * time.Millisecond
	redrawWaits = 15
)

// held is a terminal in the holder. To its serving it is the technician: it records
// what is sent, and passes it on while somebody is attached.
//
//	attached <--> detached --pause--> dropping output --keep--> hung up
//	    ^-----------------------------------'
type held struct {
	serving *serving
	owner   *holderv1.Owner
	limits  limits
	hangUp  context.CancelFunc

	mu         sync.Mutex
	info       *warrenv1.HeldTerminal
	conn       *holder.Conn // nil while detached
	generation uint64
	history    history
	exit       []byte // the frame, once there is one
	dropping   bool   // output waits for nobody
	gone       bool
	columns    uint16
	rows       uint16
	overdue    bool // the program is slow to repaint; input ends the wait
	timer      *time.Timer
}

// Send takes a frame for the technician.
func (t *held) Send(_ context.Context, message []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != nil {
		t.conn.Send(message)
	}
	switch frameKind(message[0]) {
	case frameStdout:
		t.history.add(message[dataHeader:])
		if t.dropping {
			return t.serving.sent[Stdout].ack(t.history.end())
		}
	case frameExit:
		t.exit, t.info.Exited = slices.Clone(message), true
	default:
	}
	return nil
}

// attach makes c the terminal's connection and sends what it lacks, or tells it why
// not.
func (t *held) attach(c *holder.Conn, asked request, session string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	takeover, wanted := asked.resume.GetGeneration() == 0, asked.resume.GetOutput()
	switch {
	case t.gone || wanted > t.history.end():
		c.Send(frame{kind: frameGone}.encode())
		return false
	case takeover:
		t.dismiss(frameTaken)
		t.generation++
		t.serving.input.reopen()
	case asked.resume.GetGeneration() != t.generation:
		c.Send(frame{kind: frameTaken}.encode())
		return false
	case t.conn != nil:
		t.conn.Interrupt() // the same technician, whose loss was not noticed here yet
	}
	t.stopTimer()
	t.dropping, t.overdue = false, false
	t.conn = c
	t.info.Session = session
	t.info.Detached = 0

	at := &warrenv1.ShellAttached{Terminal: t.info.GetId(), Generation: t.generation}
	at.Input, at.InputTaken = t.serving.input.received.position()
	at.Output = t.serving.sent[Stdout].rewind(max(wanted, t.history.start))
	if takeover || at.GetOutput() > wanted {
		at.Modes = t.history.replayFrom(at.GetOutput())
	}
	c.Send(attachedFrame(at))
	t.replay(at.GetOutput())
	if asked.sized || asked.resume == nil {
		t.columns, t.rows = asked.columns, asked.rows
	}
	t.redraw()
	return true
}

func (t *held) replay(offset uint64) {
	var message []byte
	for data := range slices.Chunk(t.history.data[offset-t.history.start:], maxData) {
		message = dataFrame(message, Stdout, offset, data)
		t.conn.Send(message)
		offset += uint64(len(data))
	}
	if t.exit != nil {
		t.conn.Send(t.exit)
	}
}

// redraw sets the terminal's size. A full-screen program gets another one first:
// most repaint only when it changes.
func (t *held) redraw() {
	if !t.history.fullScreen() {
		t.restoreSize()
		return
	}
	t.serving.process.resize(t.columns-1, t.rows)
	t.awaitRepaint(t.history.end(), redrawWaits)
}

func (t *held) awaitRepaint(silentAt uint64, waits int) {
	t.after(redrawTime, func() {
		if t.overdue = waits > 1 && t.history.end() == silentAt; t.overdue {
			t.awaitRepaint(silentAt, waits-1)
		} else {
			t.restoreSize()
		}
	})
}

func (t *held) restoreSize() {
	t.overdue = false
	t.stopTimer()
	t.serving.process.resize(t.columns, t.rows)
}

// listen takes the technician's frames as long as c is attached.
func (t *held) listen(ctx context.Context, c *holder.Conn) {
	defer t.detach(c)
	for {
		message, err := c.Receive()
		if err != nil || !t.take(ctx, c, message) {
			return
		}
	}
}

func (t *held) take(ctx context.Context, c *holder.Conn, message []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != c {
		return false
	}
	f, err := decode(message)
	if t.overdue && f.kind == frameStdin {
		t.restoreSize()
	}
	if err != nil || f.kind == frameHangUp || t.serving.take(ctx, message) != nil {
		t.endLocked()
		return false
	}
	if f.kind == frameResize && f.columns > 0 && f.rows > 0 {
		t.columns, t.rows = f.columns, f.rows
	}
	return true
}

func (t *held) detach(c *holder.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != c {
		return
	}
	t.conn, t.info.Detached = nil, time.Now().UnixMilli()
	t.after(t.limits.pause, func() {
		t.dropping = true
		_ = t.serving.sent[Stdout].ack(t.history.end()) // never more than was sent
		t.after(t.limits.keep-t.limits.pause, t.endLocked)
	})
}

// end hangs the terminal up.
func (t *held) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked()
}

func (t *held) endLocked() {
	t.gone = true
	t.dismiss(frameGone)
	t.stopTimer()
	t.hangUp()
}

// dismiss tells whoever is attached why that is over.
func (t *held) dismiss(why frameKind) {
	if t.conn != nil {
		t.conn.Send(frame{kind: why}.encode())
		t.conn.Interrupt()
		t.conn = nil
	}
}

// after replaces the terminal's one timer. Both it and f run with t.mu held.
func (t *held) after(d time.Duration, f func()) {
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

func (t *held) stopTimer() {
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

// describe gives the terminal as lists show it; nil once it is hung up.
func (t *held) describe() *holderv1.Terminal {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.gone {
		return nil
	}
	return &holderv1.Terminal{Terminal: proto.CloneOf(t.info), Owner: t.owner}
}
