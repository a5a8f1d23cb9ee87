package notify

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"
)

// A message that reached only some of a receiver's recipients counts as delivered. For each
// recipient who missed it, the message is deferred: it is copied to a separate queue for that
// recipient. Later messages join that queue until it is empty, so that an alert's end never
// overtakes its start. The journal treats such a queue as one more receiver.
//
// The caller must hold Notifier.mu for all Notifier methods in this file except deliverDeferred.

// rejectedPause is the time between attempts to reach a recipient whom the mail server has rejected
// with a 5xx code. It is long because servers throttle senders who retry often.
const rejectedPause = 15 * time.Minute

// recipientQueue returns the name of a recipient's queue. It cannot clash with a receiver's name,
// which never contains a slash.
func (r *receiver) recipientQueue(recipient string) string {
	return r.name + "/" + r.kind + "/" + recipient
}

// laggingRecipients returns the recipients of r who have deferred messages.
func (n *Notifier) laggingRecipients(r *receiver) []string {
	return n.journal.openQueuesUnder(r.recipientQueue(""))
}

// deferMessage copies the entries of a message to a recipient's queue. The queue holds at most one
// start and one end of each alert. If it has both already, the new entry replaces both.
func (n *Notifier) deferMessage(queueName string, entries []*entry, now time.Time) {
	for _, e := range entries {
		// In a recipient's queue, the start and the end of an alert have separate subjects.
		subject := e.Subject + "/" + firing
		oppositeSubject := e.Subject + "/" + resolved
		if !e.Alert.isFiring() {
			subject, oppositeSubject = oppositeSubject, subject
		}

		old := n.journal.get(queueName, subject)
		// If both are queued, clear the opposite one. An entry without an alert counts as removed
		// from the queue.
		if other := n.journal.get(queueName, oppositeSubject); old.Alert != nil && other.Alert != nil {
			n.journal.merge(n.nextEntry(other, nil, now))
		}

		copied := n.nextEntry(old, e.Alert, now)
		copied.Message = e.Message
		n.journal.merge(copied)
	}
}

// sendableDeferred returns the messages in a recipient's queue that may be sent now, oldest first.
// It holds back the entries of a silenced alert, and drops them from the queue if that alert has
// resolved.
func (n *Notifier) sendableDeferred(queueName string, now time.Time) []pendingMessage {
	backlog := n.backlogOf(queueName, now)
	slices.SortStableFunc(backlog, func(a, b []*entry) int { return a[0].Time.Compare(b[0].Time) })

	var out []pendingMessage
	// hasEarlierEntry has the IDs of the alerts seen so far. Only an alert's oldest entry may be
	// sent.
	hasEarlierEntry := map[string]bool{}
	for _, entries := range backlog {
		m := pendingMessage{id: entries[0].Message}
		alertIDs := map[string]bool{}
		for _, e := range entries {
			switch a := n.alerts[e.Alert.ID]; {
			case a.GetSilencedUntil() != 0 && a.GetState() == resolved:
				n.journal.merge(n.nextEntry(*e, nil, now))
			case a.GetSilencedUntil() == 0 && !hasEarlierEntry[e.Alert.ID]:
				m.entries = append(m.entries, e)
				alertIDs[e.Alert.ID] = true
			}
			hasEarlierEntry[e.Alert.ID] = true
		}

		if len(m.entries) < len(entries) {
			// Only a part of the message is sent now, so it needs a new ID. The rest is sent later
			// under the original ID, and must not be mistaken for a duplicate.
			m.id = digest(append(slices.Sorted(maps.Keys(alertIDs)), m.id)...)
		}
		if len(m.entries) > 0 {
			out = append(out, m)
		}
	}
	return out
}

// pendingMessage holds the ID and the journal entries of an undelivered message.
type pendingMessage struct {
	id      string
	entries []*entry
}

// deliverDeferred makes one attempt to deliver a recipient's next message. If the recipient is no
// longer in the receivers file, the attempt sends nothing and succeeds.
func (n *Notifier) deliverDeferred(ctx context.Context, r *receiver, recipient string, q *queue) {
	queueName := r.recipientQueue(recipient)
	n.syncJournal(ctx)

	n.mu.Lock()
	now := time.Now()
	backlog := n.sendableDeferred(queueName, now)
	if len(backlog) == 0 || n.isPeerSending(queueName, now) || n.isPaused(queueName, now) {
		q.retryAt = now.Add(time.Second)
		n.mu.Unlock()
		return
	}
	// Rotate through the backlog, so that a message that is always refused does not block the
	// others.
	next := backlog[q.failures%len(backlog)]
	m := n.composeMessage(r, next)
	revision := n.revision
	n.mu.Unlock()

	m.shouldSkip = func(other string) bool { return other != recipient }
	err := r.sendWithTimeout(ctx, m)
	if err != nil && ctx.Err() != nil {
		return
	}

	n.mu.Lock()
	n.recordDeferredAttempt(queueName, revision, err)
	if err == nil {
		for _, e := range next.entries {
			n.journal.merge(n.nextEntry(*e, nil, time.Now()))
		}
	}
	n.mu.Unlock()

	n.syncJournal(ctx)
}

// recordDeferredAttempt records the outcome of an attempt to reach one recipient, and schedules the
// next attempt.
func (n *Notifier) recordDeferredAttempt(queueName string, revision uint64, err error) {
	n.queueNamed(queueName).scheduleRetry(err == nil)
	if err != nil {
		f := failureOf(err)
		if f.permanent {
			f.retryAfter = cmp.Or(f.retryAfter, rejectedPause)
		}
		err = &f
	}
	n.recordAttempt(queueName, revision, err)
}

// recipientErrors returns the last error of each recipient of r who is still waiting for a message.
func (n *Notifier) recipientErrors(r *receiver) partialFailure {
	out := partialFailure{}
	for _, recipient := range n.laggingRecipients(r) {
		if reason := n.queueState(r.recipientQueue(recipient), "").GetError(); reason != "" {
			out[recipient] = &failure{reason: reason}
		}
	}
	return out
}
