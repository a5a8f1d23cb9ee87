package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/telemetry/alert/rule"
)

// queue holds the timing of the messages to one receiver or one recipient. The messages themselves
// are in the journal.
//
// Notifier.mu guards all queues. The Notifier methods in this file must be called with it held,
// except deliverNext.
type queue struct {
	gatheringSince time.Time // since when changes have been waiting; zero if there are none
	retryAt        time.Time
	failures       int // consecutive failed attempts
	// missingSince has the alerts that the receiver was told are firing, but that this controller
	// does not know. It maps each alert's ID to the time when that was first noticed.
	missingSince map[string]time.Time
}

// The states of an alert that are reported to receivers.
const (
	firing   = "firing"
	resolved = "resolved"
)

const (
	// groupWait is how long a change waits, so that further changes can join the same message.
	groupWait = 3 * time.Second
	// maxBacklog is how many messages may wait for one receiver. Further changes accumulate, and
	// later go out in a single message.
	maxBacklog = 8
	maxBackoff = time.Minute
	// lagLimit is how long a controller assumes that its own alerts are out of date when they
	// contradict a message that another controller has sent.
	lagLimit = 5 * time.Minute
	// missingLimit is how long an alert must be unknown to this controller, with its machines
	// online, before it counts as ended.
	missingLimit = 15 * time.Minute
)

// queueNamed returns the queue with that name, creating it if necessary.
func (n *Notifier) queueNamed(name string) *queue {
	if n.queues[name] == nil {
		n.queues[name] = &queue{}
	}
	return n.queues[name]
}

// scheduleRetry sets the time of the next attempt, with exponential back-off after a failure.
func (q *queue) scheduleRetry(succeeded bool) {
	if succeeded {
		q.failures = 0
		q.retryAt = time.Time{}
		return
	}

	q.failures++
	pause := min(time.Second<<min(q.failures, 6), maxBackoff)
	q.retryAt = time.Now().Add(pause - rand.N(pause/4))
}

func (q *queue) isGroupWaitOver(now time.Time) bool {
	return !q.gatheringSince.IsZero() && now.Sub(q.gatheringSince) >= groupWait
}

// isResponsibleFor reports whether this controller is the one to send an alert about the given
// machines. elected is the result of isElected.
func (n *Notifier) isResponsibleFor(elected bool, alertName string, nodes ...string) bool {
	// Only the controller that raises an alert about itself knows that alert, so it must send it.
	if slices.Contains(rule.ControllerAlerts(), alertName) && len(nodes) == 1 && slices.Contains(n.roster.GetControllers(), nodes[0]) {
		return nodes[0] == n.roster.GetSelf()
	}
	return elected
}

// mayOverrule reports whether this controller's state of an alert may replace the journal's entry,
// which it contradicts. The answer is false if this controller may just be lagging behind the
// entry's author. changedAt is when this controller saw the alert change, in Unix milliseconds.
func (n *Notifier) mayOverrule(e *entry, a *fleetv1.Alert, changedAt int64, now time.Time) bool {
	// There is no risk of lagging if there is no entry yet, if this process wrote the entry, or if
	// the change is newer than the entry.
	isOwnEntry := e.Author == n.roster.GetSelf() && e.Time.After(n.started)
	if e.Sequence == 0 || isOwnEntry || changedAt > e.Time.UnixMilli() {
		return true
	}

	// The change is older than the entry. Trust it only after lagLimit, and only if the alert is up
	// to date.
	isUpToDate := !a.GetStale() && (a.GetState() == firing || n.isOnlineOrGone(a.GetNode()))
	return isUpToDate && now.Sub(e.Time) > lagLimit && now.Sub(n.started) > lagLimit
}

// isOnlineOrGone reports whether a machine is online, or is no longer a member.
func (n *Notifier) isOnlineOrGone(node string) bool {
	m := n.roster.Machine(node)
	return m == nil || m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE
}

// nextEntry returns a new entry that supersedes e. It does not merge the entry into the journal.
func (n *Notifier) nextEntry(e entry, alert *notice, now time.Time) entry {
	return entry{Receiver: e.Receiver, Subject: e.Subject, Sequence: e.Sequence + 1, Author: n.roster.GetSelf(), Time: now, Alert: alert}
}

// findChanges returns new entries for the starts and ends of alerts that a receiver has not been
// told of, and that are not in its backlog. It also updates q.missingSince.
func (n *Notifier) findChanges(r *receiver, q *queue, now time.Time) (started, ended []entry) {
	elected := n.isElected(now)

	// Find the firing alerts that the receiver does not know.
	for _, a := range n.alerts {
		if a.GetState() != firing || a.GetSilencedUntil() != 0 || !n.isResponsibleFor(elected, a.GetName(), a.GetNode()) {
			continue
		}
		if e := n.journal.get(r.name, a.GetId()); e.Alert == nil && n.mayOverrule(&e, a, a.GetFiredAt(), now) {
			if alert := r.routedNotice(a, now); alert != nil {
				started = append(started, n.nextEntry(e, alert, now))
			}
		}
	}

	// Among the alerts that the receiver was told are firing, find those that have ended.
	missingSince := map[string]time.Time{}
	for _, e := range n.journal.openEntries(r.name) {
		// Skip an entry whose message is still undelivered, and one for which another controller is
		// responsible.
		if e.Message != "" || !n.isResponsibleFor(elected, e.Alert.Labels["alertname"], e.Alert.Nodes...) {
			continue
		}
		switch a := n.alerts[e.Subject]; {
		case a.GetState() == resolved && n.mayOverrule(e, a, a.GetResolvedAt(), now):
			// Describe the end afresh if a route still selects the alert. Otherwise reuse the
			// notice of the start: the machines may have moved to another customer since.
			alert := new(*e.Alert)
			// The help desk always gets the old notice, because a ticket stays with the customer
			// for whom it was opened.
			if narrowed := narrowToRoutes(a, r.routes); narrowed != nil && !r.opensTickets() {
				alert = r.language.localNotice(narrowed)
			}
			alert.Start = e.Alert.Start
			alert.Reason = a.GetResolvedReason()
			ended = append(ended, n.nextEntry(*e, alert.endedAt(time.UnixMilli(a.GetResolvedAt())), now))
		case a == nil && !slices.ContainsFunc(e.Alert.Nodes, func(id string) bool { return !n.isOnlineOrGone(id) }):
			// This controller does not know the alert, although its machines are online or gone. So
			// the alert became part of a grouped alert, or ended while this controller was away. It
			// counts as ended once that group has ended, or after missingLimit.
			missingSince[e.Subject] = cmp.Or(q.missingSince[e.Subject], now)
			groupEnded := len(e.Alert.Nodes) == 1 && n.groupResolvedAt[e.Alert.Nodes[0]] > e.Time.UnixMilli()
			if groupEnded || now.Sub(missingSince[e.Subject]) > missingLimit {
				ended = append(ended, n.nextEntry(*e, e.Alert.endedAt(missingSince[e.Subject]), now))
			}
		}
	}

	q.missingSince = missingSince
	return started, ended
}

// routedNotice returns the notice that the receiver should get now for a firing alert. It returns
// nil if no route matches, or if the receiver gets tickets instead of alerts.
func (r *receiver) routedNotice(a *fleetv1.Alert, now time.Time) *notice {
	var delays []time.Duration
	for _, route := range r.routes {
		if route.matchesNow(a, now) {
			delays = append(delays, route.escalateAfter)
		}
	}
	if r.getsTickets || len(delays) == 0 {
		return nil
	}

	alert := r.language.localNotice(narrowToRoutes(a, r.routes))
	if delay := slices.Min(delays); delay > 0 {
		alert.Annotations["escalated"] = r.language.translate("not acknowledged within ") + strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(delay.String())
	}
	return alert
}

// enqueueMessage writes entries to the journal as one message. The message's ID is derived from its
// content, so even controllers that cannot reach each other choose the same ID.
func (n *Notifier) enqueueMessage(entries []entry) {
	var parts []string
	for _, e := range entries {
		// Sequence numbers start again after an entry has expired, so the date is needed to keep
		// IDs apart.
		parts = append(parts, fmt.Sprintln(e.Receiver, e.Subject, e.Sequence, e.Alert.Start.Format(time.DateOnly)))
	}
	slices.Sort(parts)
	id := digest(parts...)

	for i := range entries {
		entries[i].Message = id
	}
	n.journal.merge(entries...)
}

// backlogOf returns the undelivered messages of a queue that this controller is responsible for,
// oldest first. Each message is a list of entries. In a receiver's own queue, an alert appears in
// at most one message, so the messages may be delivered in any order.
func (n *Notifier) backlogOf(queueName string, now time.Time) [][]*entry {
	elected := n.isElected(now)
	messages := map[string][]*entry{}
	for _, e := range n.journal.openEntries(queueName) {
		if e.Message != "" && n.isResponsibleFor(elected, e.Alert.Labels["alertname"], e.Alert.Nodes...) {
			messages[e.Message] = append(messages[e.Message], e)
		}
	}
	return slices.SortedFunc(maps.Values(messages), func(a, b []*entry) int { return cmp.Compare(a[0].version, b[0].version) })
}

// checkDue reports whether anything is waiting for a receiver, and whether a delivery should start
// now. It also starts the group wait when there are new changes.
func (n *Notifier) checkDue(r *receiver, q *queue, now time.Time) (isWaiting, due bool) {
	backlogLen := len(n.backlogOf(r.name, now))
	var started, ended []entry
	if backlogLen < maxBacklog {
		started, ended = n.findChanges(r, q, now)
	}

	if len(started)+len(ended) == 0 {
		q.gatheringSince = time.Time{}
	} else if q.gatheringSince.IsZero() {
		q.gatheringSince = now
	}

	due = q.isGroupWaitOver(now) || backlogLen > 0 && !now.Before(q.retryAt) && !n.isPaused(r.name, now)
	return backlogLen > 0 || !q.gatheringSince.IsZero(), due
}

// prepareNextMessage moves gathered changes into the backlog, and returns the entries of the next
// message to send. It returns nil if nothing may be sent now.
func (n *Notifier) prepareNextMessage(r *receiver, q *queue, now time.Time) []*entry {
	if n.isPeerSending(r.name, now) {
		q.gatheringSince, q.retryAt = time.Time{}, now.Add(time.Second)
		return nil
	}

	if q.isGroupWaitOver(now) {
		// All starts go into one message, and the ends into one message for each reason.
		started, ended := n.findChanges(r, q, now)
		n.enqueueMessage(started)
		byReason := map[string][]entry{}
		for _, e := range ended {
			byReason[e.Alert.Reason] = append(byReason[e.Alert.Reason], e)
		}
		for _, reason := range slices.Sorted(maps.Keys(byReason)) {
			n.enqueueMessage(byReason[reason])
		}
		q.gatheringSince = time.Time{}
	}

	// Drop undelivered entries that are silenced or too old.
	for _, e := range slices.Concat(n.backlogOf(r.name, now)...) {
		isSilenced := n.alerts[e.Subject].GetSilencedUntil() != 0 && !r.opensTickets()
		if isSilenced || now.Sub(e.Time) > retention {
			n.journal.merge(n.nextEntry(*e, nil, now))
		}
	}

	backlog := n.backlogOf(r.name, now)
	if len(backlog) == 0 || n.isPaused(r.name, now) {
		return nil
	}
	// Rotate through the backlog, so that a message that is always refused does not block the
	// others.
	return backlog[q.failures%len(backlog)]
}

func (n *Notifier) composeMessage(r *receiver, pending pendingMessage) *message {
	m := &message{id: pending.id, mesh: n.roster.GetMesh(), receiver: r.name, zone: r.zone, language: r.language, console: r.console, customers: customerNamesOf(n.roster)}
	for _, e := range pending.entries {
		m.alerts = append(m.alerts, e.Alert)
	}
	slices.SortFunc(m.alerts, compareBySeverity)
	return m
}

// deliverNext makes one attempt to deliver a receiver's next message.
func (n *Notifier) deliverNext(ctx context.Context, r *receiver, q *queue) {
	n.syncJournal(ctx)

	n.mu.Lock()
	entries := n.prepareNextMessage(r, q, time.Now())
	if len(entries) == 0 {
		n.mu.Unlock()
		return
	}
	m := n.composeMessage(r, pendingMessage{entries[0].Message, entries})
	lagging := n.laggingRecipients(r)
	revision := n.revision
	n.mu.Unlock()

	// Skip the lagging recipients, for whom the message is deferred below. Copy the message to the
	// other controllers before sending it.
	m.shouldSkip = func(recipient string) bool { return slices.Contains(lagging, recipient) }
	n.syncJournal(ctx)
	err := r.sendWithTimeout(ctx, m)
	if !reachedAnybody(err) && ctx.Err() != nil {
		return
	}

	n.mu.Lock()
	// A partial delivery counts as a success, and the recipients who missed it join the lagging
	// ones.
	if missed, ok := errors.AsType[partialFailure](err); ok {
		for recipient, recipientErr := range missed {
			n.recordDeferredAttempt(r.recipientQueue(recipient), revision, recipientErr)
			lagging = append(lagging, recipient)
		}
		err = nil
	}
	n.recordAttempt(r.name, revision, err)
	q.scheduleRetry(err == nil)

	if err == nil {
		// Defer the message before marking it as delivered, so that a truncated journal loses no
		// message.
		for _, recipient := range lagging {
			n.deferMessage(r.recipientQueue(recipient), entries, time.Now())
		}
		for _, e := range entries {
			delivered := *e
			delivered.Sequence = e.Sequence + 1
			delivered.Message = ""
			delivered.sourceProcess = ""
			if !e.Alert.isFiring() {
				delivered.Alert = nil
			}
			n.journal.merge(delivered)
		}
	}
	n.mu.Unlock()

	n.syncJournal(ctx)
}

// isPaused reports whether the server answered the last attempt from a queue with a request to
// wait, and that time has not passed yet. The attempt may have been made by any controller.
func (n *Notifier) isPaused(queueName string, now time.Time) bool {
	e := n.journal.get(queueName, outcomeSubject)
	return e.Outcome != nil && e.Outcome.Revision == n.revision && now.Sub(e.Time).Abs() < e.Outcome.Wait
}

// recordAttempt writes the outcome of a delivery attempt to the journal. revision is that of the
// receivers file with which the attempt was made.
func (n *Notifier) recordAttempt(receiver string, revision uint64, err error) {
	old := n.journal.get(receiver, outcomeSubject)
	previous := cmp.Or(old.Outcome, &outcome{})
	e := n.nextEntry(old, nil, time.Now())
	e.Outcome = &outcome{Revision: revision, LastSuccess: e.Time.UnixMilli()}
	if revision == n.revision {
		e.Outcome.Setup = n.setupDigestOf(receiver)
	}

	if err != nil {
		e.Outcome.Error = err.Error()
		e.Outcome.LastSuccess = previous.LastSuccess
		e.Outcome.Wait = failureOf(err).retryAfter
		if previous.Error == "" {
			n.log.Warn("notification failed", "receiver", receiver, "err", err)
		}
	}

	n.journal.merge(e)
}
