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

// Colleagues can watch a held terminal, which is one that outlives its session, while its owner
// works in it. Nobody may watch secretly, so an attached owner must have subscribed to
// announcements of who is watching. An owner who is detached is told on their return.

const (
	// maxWatchers bounds the watchers of one terminal.
	maxWatchers = 8
	// maxBehind is how much output may be queued for a watcher, in bytes. Beyond that it is
	// skipped.
	maxBehind = 4 << 20
	// subscribeTimeout is how long an owner who has just attached may take to subscribe.
	subscribeTimeout = 3 * time.Second
	// cancelSequence (CAN) ends a control sequence whose rest is skipped.
	cancelSequence = "\x18"
)

// Reasons for refusing a watcher.
const (
	reasonUnannounced = session.ReasonNotWatched + "the owner cannot be told that somebody watches; again once they have reconnected"
	reasonOlderHolder = session.ReasonNotWatched + "it is still held by an older version of warren; a new terminal, once all on that device have ended"
	reasonCrowded     = session.ReasonNotWatched + "it has 8 watchers already; again when one of them has left"
)

// watcher is a colleague's read-only connection to a terminal. It gets a copy of the output, with
// its own offsets and flow control, so that the program never waits for it. The terminal's mutex
// guards it.
type watcher struct {
	name      string
	conn      *holder.Conn
	clipboard vt.ClipboardFilter // removes what programs copy to the owner's clipboard
	queued    []byte             // output that is not sent yet
	skipped   int                // bytes skipped since output was last sent
	modes     vt.Modes           // the terminal's modes after the output that was sent
	sent      uint64             // bytes of output sent
	acked     uint64             // bytes of output that the watcher has acknowledged
	last      *frame             // set once the terminal has ended, and sent after the queued output
	lastSent  bool
}

// serveWatcher serves a watcher on c until they leave.
func (t *heldTerminal) serveWatcher(ctx context.Context, c *holder.Conn, name string) {
	t.awaitSubscription(ctx)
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

// awaitSubscription gives an owner who has just attached the time to subscribe to announcements.
func (t *heldTerminal) awaitSubscription(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()

	needsSubscription := func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.conn != nil && !t.ownerSubscribed
	}
	for needsSubscription() {
		if !retry.Pause(ctx, 20*time.Millisecond) {
			return
		}
	}
}

// addWatcher accepts a watcher and sends the recent output. If it refuses, it sends the reason and
// returns nil.
func (t *heldTerminal) addWatcher(c *holder.Conn, name string) *watcher {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case t.hungUp:
		sendRefusal(c, frame{kind: frameGone})
		return nil
	case t.conn != nil && !t.ownerSubscribed:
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
	if !slices.Contains(t.unannouncedWatchers, name) {
		t.unannouncedWatchers = append(t.unannouncedWatchers, name)
	}

	// The size must precede the output. The announcement of who is watching follows the output,
	// because it would otherwise scroll away.
	c.Send(stateFrame(&warrenv1.TerminalState{Columns: uint32(t.columns), Rows: uint32(t.rows)}))

	// Replay the recent output, after the sequences that set the terminal modes at its start.
	modes, older, output := t.history.lastWindow()
	w.clipboard.Filter(older) // only primes the filter: output may begin inside a clipboard's content
	output = slices.Clone(w.clipboard.Filter(output))
	vt.Mute(modes, output) // blanks queries and bells, which must not take effect again
	w.queued = append(modes.Restore(), output...)
	w.sendQueued()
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
		w.sendQueued()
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
	if len(w.queued)+len(output) <= maxBehind {
		w.queued = append(w.queued, output...)
		w.sendQueued()
		return
	}

	// The skipped output may have changed terminal modes. So reset the watcher's modes before the
	// notice, and set the current ones after it.
	w.skipped += len(w.queued) + len(output)
	before := w.modes
	after := h.modesAtEnd()
	w.queued = fmt.Appendf(nil, "%s%s\x1b[m\r\n[warren: about %d MiB of output came too fast for this connection, and were skipped]\r\n%s",
		cancelSequence, before.Reset(), w.skipped>>20, after.Restore())
	w.sendQueued()
}

// queueLastFrame queues the frame that says how the terminal has ended. Only the first call counts.
func (w *watcher) queueLastFrame(last *frame) {
	if w.last == nil {
		w.last = last
		w.sendQueued()
	}
}

// sendQueued sends as much queued output as the watcher's window allows.
func (w *watcher) sendQueued() {
	var message []byte
	for len(w.queued) > 0 && w.sent-w.acked < Window {
		n := min(len(w.queued), maxData, Window-int(w.sent-w.acked))
		message = dataFrame(message, Stdout, w.sent, w.queued[:n])
		w.conn.Send(message)
		w.modes.Follow(w.queued[:n])
		w.queued = w.queued[n:]
		w.sent += uint64(n)
		w.skipped = 0
	}

	if len(w.queued) == 0 && w.last != nil && !w.lastSent {
		last := *w.last
		last.stdout = w.sent // an exit frame states the length of the output, which the client checks
		w.conn.Send(last.encode())
		w.lastSent = true
	}
}
