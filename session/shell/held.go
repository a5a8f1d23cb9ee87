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
	limits  limits
	hangUp  context.CancelFunc

	mu          sync.Mutex
	info        *warrenv1.HeldTerminal
	owner       *holderv1.Owner
	offeredTo   *holderv1.Owner // may become the owner by resuming; nil without an offer
	offeredBy   string
	formerOwner string
	conn        *holder.Conn // the owner's; nil while detached
	listening   bool         // conn has asked for announcements
	watchers    []*watcher
	watched     []string // the watchers of whom the owner may not have heard yet
	generation  uint64
	history     history
	exit        *frame // nil while the program runs
	dropping    bool   // output waits for nobody
	gone        bool
	columns     uint16
	rows        uint16
	overdue     bool // the program is slow to repaint; input ends the wait
	timer       *time.Timer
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
		for _, w := range t.watchers {
			w.add(message[dataHeader:], &t.history)
		}
		if t.dropping {
			return t.serving.sent[Stdout].ack(t.history.end())
		}
	case frameExit:
		exit, err := decode(message)
		if err != nil {
			return err
		}
		t.exit = &exit
		t.info.Exited = true
		for _, w := range t.watchers {
			w.finish(t.exit)
		}
	default:
	}
	return nil
}

// attach answers a request for the terminal. It makes c the terminal's connection and sends what
// that lacks, or tells it why not.
func (t *held) attach(c *holder.Conn, asked request, o *holderv1.Open) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	takeover := asked.resume.GetGeneration() == 0
	wanted := asked.resume.GetOutput()
	owns := sameTechnician(t.owner, o.GetOwner())
	accepts := takeover && sameTechnician(t.offeredTo, o.GetOwner())
	switch {
	case t.gone || wanted > t.history.end() || takeover && !owns && !accepts:
		turnAway(c, frame{kind: frameGone})
		return false
	case !takeover && !owns: // a former owner, who was disconnected at the time
		turnAway(c, dismissal(session.ReasonHandedOver+t.owner.GetName()))
		return false
	case !takeover && asked.resume.GetGeneration() != t.generation:
		turnAway(c, frame{kind: frameTaken})
		return false
	}
	reply(c, &holderv1.Reply{Terminals: []*holderv1.Terminal{t.describeLocked()}})
	if accepts {
		t.changeOwner(o.GetOwner())
	}
	if takeover {
		t.dismiss(frame{kind: frameTaken})
		t.generation++
		t.serving.input.reopen()
	} else if t.conn != nil {
		t.conn.Interrupt() // the same technician, whose loss was not noticed here yet
	}
	t.stopTimer()
	t.dropping = false
	t.overdue = false
	t.conn = c
	t.listening = false
	t.info.Session = o.GetSession()
	t.info.Detached = 0

	at := t.attachment()
	at.Generation = t.generation
	at.Input, at.InputTaken = t.serving.input.received.position()
	at.Output = t.serving.sent[Stdout].rewind(max(wanted, t.history.start))
	if takeover || at.GetOutput() > wanted {
		at.Modes = t.history.replayFrom(at.GetOutput())
	}
	c.Send(attachedFrame(at))
	t.replay(at.GetOutput())
	if asked.sized || asked.resume == nil {
		t.columns = asked.columns
		t.rows = asked.rows
	}
	t.redraw()
	t.announce()
	return true
}

// attachment is what the owner and a watcher are both told first.
func (t *held) attachment() *warrenv1.ShellAttached {
	return &warrenv1.ShellAttached{Terminal: t.info.GetId(), Announces: true}
}

func (t *held) replay(offset uint64) {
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
	if f.kind == frameListen {
		t.welcome()
		return true
	}
	if t.listening {
		t.watched = nil // the connection lives, so it has carried the announcements
	} else if f.kind != frameHangUp { // frameListen would have been its first frame
		t.dismissWatchers(reasonUnannounced)
	}
	if t.overdue && f.kind == frameStdin {
		t.restoreSize()
	}
	if err != nil || f.kind == frameHangUp || t.serving.take(ctx, message) != nil {
		t.endLocked()
		return false
	}
	if f.kind == frameResize && f.columns > 0 && f.rows > 0 {
		t.columns = f.columns
		t.rows = f.rows
		if len(t.watchers) > 0 {
			t.announce()
		}
	}
	return true
}

func (t *held) detach(c *holder.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn != c {
		return
	}
	t.markDetached()
}

// markDetached starts the time for which the terminal is kept without its owner.
func (t *held) markDetached() {
	t.conn = nil
	t.listening = false
	t.info.Detached = time.Now().UnixMilli()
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
	t.dismiss(frame{kind: frameGone})
	for _, w := range t.watchers {
		w.finish(&frame{kind: frameGone})
	}
	t.stopTimer()
	t.hangUp()
}

// dismiss tells whoever is attached why that is over.
func (t *held) dismiss(why frame) {
	if t.conn != nil {
		t.conn.Send(why.encode())
		t.conn.Interrupt()
		t.conn = nil
		t.listening = false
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
	return t.describeLocked()
}

func (t *held) describeLocked() *holderv1.Terminal {
	info := proto.CloneOf(t.info)
	info.Technician = t.owner.GetName()
	info.OfferedTo = t.offeredTo.GetName()
	return &holderv1.Terminal{Terminal: info, Owner: t.owner, OfferedTo: t.offeredTo, FormerOwner: t.formerOwner}
}
