package shell

import (
	"context"
	"fmt"
	"slices"
	"time"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/session"
	"warren/session/holder"
	"warren/session/vt"
)

const (
	// maxWatchers bounds the watchers of one terminal.
	maxWatchers = 8
	// maxBehind is how much output may wait for a watcher, in bytes. Then it is skipped.
	maxBehind = 4 << 20
	// listenWait is how long an owner who has just attached may take to ask for announcements.
	listenWait = 3 * time.Second
	// cancelSequence (CAN) ends a control sequence whose rest is skipped.
	cancelSequence = "\x18"
)

// Why a watcher is turned away.
const (
	reasonUnannounced = session.ReasonNotWatched + "the owner's version of warren cannot tell them that somebody watches; ask them to upgrade it"
	reasonOlderHolder = session.ReasonNotWatched + "it is still held by an older version of warren; a new terminal, once all on that device have ended"
	reasonCrowded     = session.ReasonNotWatched + "it has 8 watchers already; again when one of them has left"
)

// watcher gets a copy of a terminal's output, with offsets and a window of its own, so that the
// program never waits for it. The terminal's mutex guards it.
type watcher struct {
	name      string
	conn      *holder.Conn
	clipboard vt.ClipboardFilter
	waiting   []byte
	skipped   int      // bytes left out since the watcher was last sent any
	modes     vt.Modes // in force after what was sent
	sent      uint64
	acked     uint64
	last      *frame // follows what is waiting, once the terminal has ended
	told      bool   // last was sent
}

// watch serves a watcher on c until they leave.
func (t *held) watch(ctx context.Context, c *holder.Conn, name string) {
	t.awaitListening(ctx)
	w := t.admit(c, name)
	if w == nil {
		return
	}
	defer t.release(w)
	for {
		message, err := c.Receive()
		if err != nil || !t.takeFromWatcher(w, message) {
			return
		}
	}
}

// awaitListening gives an owner who has just attached the time to ask for announcements.
func (t *held) awaitListening(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listenWait)
	defer cancel()
	unaware := func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.conn != nil && !t.listening
	}
	for unaware() && retry.Pause(ctx, 20*time.Millisecond) {
	}
}

// admit answers a watcher's request, and sends the latest output. It gives nil after a refusal.
func (t *held) admit(c *holder.Conn, name string) *watcher {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.gone:
		turnAway(c, frame{kind: frameGone})
		return nil
	case t.conn != nil && !t.listening:
		turnAway(c, dismissal(reasonUnannounced))
		return nil
	case len(t.watchers) >= maxWatchers:
		turnAway(c, dismissal(reasonCrowded))
		return nil
	}
	reply(c, &holderv1.Reply{Terminals: []*holderv1.Terminal{t.describeLocked()}})
	c.Send(attachedFrame(t.attachment()))

	w := &watcher{name: name, conn: c, last: t.exit}
	t.watchers = append(t.watchers, w)
	if !slices.Contains(t.watched, name) {
		t.watched = append(t.watched, name)
	}
	// The size has to come before the output, and what people are told would scroll away there.
	c.Send(stateFrame(&warrenv1.TerminalState{Columns: uint32(t.columns), Rows: uint32(t.rows)}))
	modes, older, output := t.history.latest()
	w.clipboard.Filter(older) // the output may begin inside a clipboard's content
	output = slices.Clone(w.clipboard.Filter(output))
	vt.Mute(modes, output)
	w.waiting = append(modes.Restore(), output...)
	w.flush()
	t.announce()
	return w
}

// takeFromWatcher reports whether the watcher stays after a frame. Nothing that a watcher sends
// reaches the program.
func (t *held) takeFromWatcher(w *watcher, message []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	f, err := decode(message)
	if err != nil || f.kind == frameHangUp {
		return false
	}
	if f.kind == frameAck && f.channel == Stdout {
		w.acked = min(max(w.acked, f.offset), w.sent)
		w.flush()
	}
	return true
}

func (t *held) release(w *watcher) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers = slices.DeleteFunc(t.watchers, func(other *watcher) bool { return other == w })
	t.announce()
}

// dismissWatchers ends all watching at once.
func (t *held) dismissWatchers(reason string) {
	for _, w := range t.watchers {
		w.conn.Send(dismissal(reason).encode())
		w.conn.Interrupt()
	}
	t.watchers = nil
}

// add takes the output that h has just got.
func (w *watcher) add(output []byte, h *history) {
	output = w.clipboard.Filter(output)
	if len(w.waiting)+len(output) <= maxBehind {
		w.waiting = append(w.waiting, output...)
		w.flush()
		return
	}
	w.skipped += len(w.waiting) + len(output)
	before, after := w.modes, h.modesAtEnd()
	w.waiting = fmt.Appendf(nil, "%s%s\x1b[m\r\n[warren: about %d MiB of output came too fast for this connection, and were skipped]\r\n%s",
		cancelSequence, before.Reset(), w.skipped>>20, after.Restore())
	w.flush()
}

// finish says how the terminal has ended, after the output that is waiting. The first end counts.
func (w *watcher) finish(last *frame) {
	if w.last == nil {
		w.last = last
		w.flush()
	}
}

// flush sends what fits into the watcher's window.
func (w *watcher) flush() {
	var message []byte
	for len(w.waiting) > 0 && w.sent-w.acked < Window {
		n := min(len(w.waiting), maxData, Window-int(w.sent-w.acked))
		message = dataFrame(message, Stdout, w.sent, w.waiting[:n])
		w.conn.Send(message)
		w.modes.Follow(w.waiting[:n])
		w.waiting = w.waiting[n:]
		w.sent += uint64(n)
		w.skipped = 0
	}
	if len(w.waiting) == 0 && w.last != nil && !w.told {
		last := *w.last
		last.stdout = w.sent
		w.conn.Send(last.encode())
		w.told = true
	}
}
