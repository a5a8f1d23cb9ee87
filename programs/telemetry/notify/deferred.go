package notify

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"
)

// A message that only some of a receiver's recipients got counts as delivered, and
// is deferred for each of the others: it is copied to a queue of that recipient's
// own. Later messages join that queue until it is empty, so that an alert's end
// never overtakes its start. To the journal such a queue is one more receiver.
//
// All functions of this file but deliverDeferred need the Notifier's mutex.

// rejectedPause is the time between attempts at a recipient whom the mail server
// has rejected with a 5xx code. Servers throttle senders who retry often.
const rejectedPause = 15 * time.Minute

// queueOf names a recipient's queue. No receiver's name has a slash.
func (r *receiver) queueOf(recipient string) string { return r.name + "/" + r.kind + "/" + recipient }

// lagging lists the recipients who have deferred messages.
func (n *Notifier) lagging(r *receiver) []string { return n.journal.openBelow(r.queueOf("")) }

// deferFor adds the entries of a message to a recipient's queue. That holds one
// start and one end of each alert at most: a third entry replaces both.
func (n *Notifier) deferFor(name string, entries []*entry, now time.Time) {
	for _, e := range entries {
		subject := e.Subject + "/" + firing
		opposite := e.Subject + "/" + resolved
		if !e.Alert.firing() {
			subject, opposite = opposite, subject
		}
		old := n.journal.get(name, subject)
		if other := n.journal.get(name, opposite); old.Alert != nil && other.Alert != nil {
			n.journal.merge(n.next(other, nil, now))
		}
		copied := n.next(old, e.Alert, now)
		copied.Message = e.Message
		n.journal.merge(copied)
	}
}

// deferred lists the messages of a recipient's queue that may be sent now, oldest
// first. A silence holds an alert back, and drops it once it has ended.
func (n *Notifier) deferred(name string, now time.Time) []pendingMessage {
	backlog := n.backlog(name, now)
	slices.SortStableFunc(backlog, func(a, b []*entry) int { return a[0].Time.Compare(b[0].Time) })
	var out []pendingMessage
	waiting := map[string]bool{}
	for _, all := range backlog {
		m := pendingMessage{id: all[0].Message}
		ids := map[string]bool{}
		for _, e := range all {
			switch a := n.alerts[e.Alert.ID]; {
			case a.GetSilencedUntil() != 0 && a.GetState() == resolved:
				n.journal.merge(n.next(*e, nil, now))
			case a.GetSilencedUntil() == 0 && !waiting[e.Alert.ID]:
				m.entries = append(m.entries, e)
				ids[e.Alert.ID] = true
			}
			waiting[e.Alert.ID] = true
		}
		if len(m.entries) < len(all) {
			// The rest keeps the id, and must not pass for a copy of this part.
			m.id = digest(append(slices.Sorted(maps.Keys(ids)), m.id)...)
		}
		if len(m.entries) > 0 {
			out = append(out, m)
		}
	}
	return out
}

// pendingMessage is the entries that go out together.
type pendingMessage struct {
	id      string
	entries []*entry
}

// deliverDeferred makes one attempt at a recipient's next message. For one who is
// no longer in the receivers file, that sends nothing and succeeds.
func (n *Notifier) deliverDeferred(ctx context.Context, r *receiver, recipient string, q *queue) {
	name := r.queueOf(recipient)
	n.share(ctx)
	n.mu.Lock()
	now := time.Now()
	backlog := n.deferred(name, now)
	if len(backlog) == 0 || n.contested(name, now) || n.paused(name, now) {
		q.retry = now.Add(time.Second)
		n.mu.Unlock()
		return
	}
	next := backlog[q.failures%len(backlog)]
	m := n.compose(r, next)
	revision := n.revision
	n.mu.Unlock()

	m.skips = func(other string) bool { return other != recipient }
	err := r.attempt(ctx, m)
	if err != nil && ctx.Err() != nil {
		return
	}
	n.mu.Lock()
	n.recordDeferred(name, revision, err)
	if err == nil {
		for _, e := range next.entries {
			n.journal.merge(n.next(*e, nil, time.Now()))
		}
	}
	n.mu.Unlock()
	n.share(ctx)
}

// recordDeferred notes how an attempt at one recipient went, and plans the next.
func (n *Notifier) recordDeferred(name string, revision uint64, err error) {
	n.queue(name).attempted(err == nil)
	if err != nil {
		f := failureOf(err)
		if f.permanent {
			f.wait = cmp.Or(f.wait, rejectedPause)
		}
		err = &f
	}
	n.record(name, revision, err)
}

// missed is why some of a receiver's recipients are still waiting for a message.
func (n *Notifier) missed(r *receiver) partial {
	out := partial{}
	for _, recipient := range n.lagging(r) {
		if reason := n.state(r.queueOf(recipient), "").GetError(); reason != "" {
			out[recipient] = &failure{reason: reason}
		}
	}
	return out
}
