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
	// maxBehind is how much output may be queued for a watcher, in bytes. Beyond that it is
	// skipped.
	maxBehind = 4 << 20
	// listenWait is how long an owner who has just attached may take to subscribe to announcements,
	// which tell the owner who is watching.
	listenWait = 3 * time.Second
	// cancelSequence (CAN) ends a control sequence whose rest is skipped.
	cancelSequence = "\x18"
)

// Reasons for refusing a watcher.
const (
	reasonUnannounced = session.ReasonNotWatched + "the owner's version of warren cannot tell them that somebody watches; ask them to upgrade it"
	reasonOlderHolder = session.ReasonNotWatched + "it is still held by an older version of warren; a new terminal, once all on that device have ended"
	reasonCrowded     = session.ReasonNotWatched + "it has 8 watchers already; again when one of them has left"
)

// watcher is a colleague's read-only connection to a terminal. It gets a copy of the output, with
// its own offsets and flow control, so that the program never waits for it. The terminal's mutex
// guards it.
type watcher struct {
	name      string
	conn      *holder.Conn
	clipboard vt.ClipboardFilter
	waiting   []byte
	skipped   int      // bytes skipped since output was last sent
	modes     vt.Modes // the terminal's modes after the output that was sent
	sent      uint64
	acked     uint64
	last      *frame // set once the terminal has ended, and sent after the waiting output
	lastSent  bool
}

// serveWatcher serves a watcher on c until they leave.
func (t *heldTerminal) serveWatcher(ctx context.Context, c *holder.Conn, name string) {
	t.awaitListening(ctx)
	w := t.addWatcher(c, name)
	if w == nil {
		return
	}
	defer t.removeWatcher(w)

	for {
		message, err := c.Receive()
		if err != nil || !t.handleWatcherFrame(w, message) {
			return
		}
	}
}

// awaitListening gives an owner who has just attached the time to subscribe to announcements.
func (t *heldTerminal) awaitListening(ctx context.Context) {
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

// addWatcher accepts a watcher and sends the recent output. If it refuses, it sends the reason and
// returns nil.
func (t *heldTerminal) addWatcher(c *holder.Conn, name string) *watcher {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case t.gone:
		sendRefusal(c, frame{kind: frameGone})
		return nil
	case t.conn != nil && !t.listening:
		sendRefusal(c, dismissedFrame(reasonUnannounced))
		return nil
	case len(t.watchers) >= maxWatchers:
		sendRefusal(c, dismissedFrame(reasonCrowded))
		return nil
	}

	sendReply(c, &holderv1.Reply{Terminals: []*holderv1.Terminal{t.describeLocked()}})
	c.Send(attachedFrame(t.attachedMessage()))

	w := &watcher{name: name, conn: c, last: t.exit}
	t.watchers = append(t.watchers, w)
	if !slices.Contains(t.watched, name) {
		t.watched = append(t.watched, name)
	}

	// The size must precede the output. The names follow it, because a notice of them would
	// otherwise scroll away.
	c.Send(stateFrame(&warrenv1.TerminalState{Columns: uint32(t.columns), Rows: uint32(t.rows)}))
	modes, older, output := t.history.lastWindow()
	w.clipboard.Filter(older) // the output may begin inside a clipboard's content
	output = slices.Clone(w.clipboard.Filter(output))
	vt.Mute(modes, output)
	w.waiting = append(modes.Restore(), output...)
	w.sendWaiting()
	t.announceState()
	return w
}

// handleWatcherFrame applies a watcher's frame, and reports whether the watcher stays connected.
// Nothing that a watcher sends reaches the program.
func (t *heldTerminal) handleWatcherFrame(w *watcher, message []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	f, err := decodeFrame(message)
	if err != nil || f.kind == frameHangUp {
		return false
	}

	if f.kind == frameAck && f.channel == Stdout {
		w.acked = min(max(w.acked, f.offset), w.sent)
		w.sendWaiting()
	}
	return true
}

func (t *heldTerminal) removeWatcher(w *watcher) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers = slices.DeleteFunc(t.watchers, func(other *watcher) bool { return other == w })
	t.announceState()
}

// dismissWatchers disconnects all watchers at once.
func (t *heldTerminal) dismissWatchers(reason string) {
	for _, w := range t.watchers {
		w.conn.Send(dismissedFrame(reason).encode())
		w.conn.Interrupt()
	}
	t.watchers = nil
}

// queueOutput queues output that was just added to h. If the watcher is too far behind, its whole
// queue is replaced by a notice.
func (w *watcher) queueOutput(output []byte, h *history) {
	output = w.clipboard.Filter(output)
	if len(w.waiting)+len(output) <= maxBehind {
		w.waiting = append(w.waiting, output...)
		w.sendWaiting()
		return
	}

	w.skipped += len(w.waiting) + len(output)
	before := w.modes
	after := h.modesAtEnd()
	w.waiting = fmt.Appendf(nil, "%s%s\x1b[m\r\n[warren: about %d MiB of output came too fast for this connection, and were skipped]\r\n%s",
		cancelSequence, before.Reset(), w.skipped>>20, after.Restore())
	w.sendWaiting()
}

// queueLastFrame queues the frame that says how the terminal has ended. Only the first call counts.
func (w *watcher) queueLastFrame(last *frame) {
	if w.last == nil {
		w.last = last
		w.sendWaiting()
	}
}

// sendWaiting sends as much queued output as the watcher's window allows.
func (w *watcher) sendWaiting() {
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

	if len(w.waiting) == 0 && w.last != nil && !w.lastSent {
		last := *w.last
		last.stdout = w.sent
		w.conn.Send(last.encode())
		w.lastSent = true
	}
}
