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

// queue is the timing of one receiver's messages, or of one recipient's. The messages
// are in the journal. All functions of this file but deliver need the Notifier's mutex.
type queue struct {
	gathering time.Time // since when there is news
	retry     time.Time
	failures  int // in a row
	// missing says since when each alert that the receiver believes to be firing
	// has been unknown here.
	missing map[string]time.Time
}

// The states of an alert that receivers hear of.
const (
	firing   = "firing"
	resolved = "resolved"
)

const (
	// groupWait is how long news waits for more.
	groupWait = 3 * time.Second
	// maxBacklog is how many messages wait for one receiver before news piles up
	// into a single one.
	maxBacklog = 8
	maxBackoff = time.Minute
	// lagLimit is how long a controller assumes that it is the one behind when its
	// alerts contradict what another has sent.
	lagLimit = 5 * time.Minute
	// missingLimit is how long an alert must be unknown, with its machines online,
	// to count as ended.
	missingLimit = 15 * time.Minute
)

// queue is the one of that name.
func (n *Notifier) queue(name string) *queue {
	if n.queues[name] == nil {
		n.queues[name] = &queue{}
	}
	return n.queues[name]
}

// attempted plans the next attempt.
func (q *queue) attempted(succeeded bool) {
	if succeeded {
		q.failures = 0
		q.retry = time.Time{}
		return
	}
	q.failures++
	pause := min(time.Second<<min(q.failures, 6), maxBackoff)
	q.retry = time.Now().Add(pause - rand.N(pause/4))
}

func (q *queue) ripe(now time.Time) bool {
	return !q.gathering.IsZero() && now.Sub(q.gathering) >= groupWait
}

// responsible reports whether this controller sends an alert of that name about those machines.
func (n *Notifier) responsible(elected bool, name string, nodes ...string) bool {
	// These alerts are known only to the controller that they are about.
	if slices.Contains(rule.Own(), name) && len(nodes) == 1 && slices.Contains(n.roster.GetControllers(), nodes[0]) {
		return nodes[0] == n.roster.GetSelf()
	}
	return elected
}

// overrules reports whether a change that this controller saw at a time is newer
// than an entry, rather than a sign that it lags behind the entry's author.
func (n *Notifier) overrules(e *entry, a *fleetv1.Alert, changed int64, now time.Time) bool {
	own := e.Author == n.roster.GetSelf() && e.Time.After(n.started)
	if e.Sequence == 0 || own || changed > e.Time.UnixMilli() {
		return true
	}
	current := !a.GetStale() && (a.GetState() == firing || n.online(a.GetNode()))
	return current && now.Sub(e.Time) > lagLimit && now.Sub(n.started) > lagLimit
}

// online reports whether a machine is online, or no longer a member.
func (n *Notifier) online(node string) bool {
	m := n.roster.Machine(node)
	return m == nil || m.GetPresence() == fleetv1.Presence_PRESENCE_ONLINE
}

// next is the entry that follows e.
func (n *Notifier) next(e entry, alert *notice, now time.Time) entry {
	return entry{Receiver: e.Receiver, Subject: e.Subject, Sequence: e.Sequence + 1, Author: n.roster.GetSelf(), Time: now, Alert: alert}
}

// news is what a receiver has not been told and is not in its backlog.
func (n *Notifier) news(r *receiver, q *queue, now time.Time) (started, ended []entry) {
	elected := n.elected(now)
	for _, a := range n.alerts {
		if a.GetState() != firing || a.GetSilencedUntil() != 0 || !n.responsible(elected, a.GetName(), a.GetNode()) {
			continue
		}
		if e := n.journal.get(r.name, a.GetId()); e.Alert == nil && n.overrules(&e, a, a.GetFiredAt(), now) {
			if alert := r.routed(a, now); alert != nil {
				started = append(started, n.next(e, alert, now))
			}
		}
	}
	missing := map[string]time.Time{}
	for _, e := range n.journal.open(r.name) {
		if e.Message != "" || !n.responsible(elected, e.Alert.Labels["alertname"], e.Alert.Nodes...) {
			continue
		}
		switch a := n.alerts[e.Subject]; {
		case a.GetState() == resolved && n.overrules(e, a, a.GetResolvedAt(), now):
			alert := new(*e.Alert) // where its machines have since gone to another customer
			// A ticket stays with the customer for whom it was opened.
			if part := narrow(a, r.routes); part != nil && !r.opensTickets() {
				alert = r.language.notice(part)
			}
			alert.Start = e.Alert.Start
			alert.Reason = a.GetResolvedReason()
			ended = append(ended, n.next(*e, alert.ended(time.UnixMilli(a.GetResolvedAt())), now))
		case a == nil && !slices.ContainsFunc(e.Alert.Nodes, func(id string) bool { return !n.online(id) }):
			// It became part of a grouped alert, or ended while this controller was away.
			missing[e.Subject] = cmp.Or(q.missing[e.Subject], now)
			groupEnded := len(e.Alert.Nodes) == 1 && n.returned[e.Alert.Nodes[0]] > e.Time.UnixMilli()
			if groupEnded || now.Sub(missing[e.Subject]) > missingLimit {
				ended = append(ended, n.next(*e, e.Alert.ended(missing[e.Subject]), now))
			}
		}
	}
	q.missing = missing
	return started, ended
}

// routed is a firing alert as the receiver gets it now, or nil if no route matches.
func (r *receiver) routed(a *fleetv1.Alert, now time.Time) *notice {
	var waits []time.Duration
	for _, route := range r.routes {
		if route.matches(a, now) {
			waits = append(waits, route.after)
		}
	}
	if r.getsTickets || len(waits) == 0 {
		return nil
	}
	alert := r.language.notice(narrow(a, r.routes))
	if wait := slices.Min(waits); wait > 0 {
		alert.Annotations["escalated"] = r.language.word("not acknowledged within ") + strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(wait.String())
	}
	return alert
}

// enqueue writes entries to the journal as one message. Its id follows from its
// content, so that controllers that cannot reach each other agree on it too.
func (n *Notifier) enqueue(entries []entry) {
	var parts []string
	for _, e := range entries {
		// Sequences start again once an entry has expired; the date tells those apart.
		parts = append(parts, fmt.Sprintln(e.Receiver, e.Subject, e.Sequence, e.Alert.Start.Format(time.DateOnly)))
	}
	slices.Sort(parts)
	id := digest(parts...)
	for i := range entries {
		entries[i].Message = id
	}
	n.journal.merge(entries...)
}

// backlog lists the entries of each undelivered message that this controller is to
// send, oldest first. In a receiver's, an alert is in at most one, so they may arrive
// in any order.
func (n *Notifier) backlog(name string, now time.Time) [][]*entry {
	elected := n.elected(now)
	messages := map[string][]*entry{}
	for _, e := range n.journal.open(name) {
		if e.Message != "" && n.responsible(elected, e.Alert.Labels["alertname"], e.Alert.Nodes...) {
			messages[e.Message] = append(messages[e.Message], e)
		}
	}
	return slices.SortedFunc(maps.Values(messages), func(a, b []*entry) int { return cmp.Compare(a[0].version, b[0].version) })
}

// due reports whether a receiver has something waiting, and whether it is time to act.
func (n *Notifier) due(r *receiver, q *queue, now time.Time) (waiting, due bool) {
	backlog := len(n.backlog(r.name, now))
	var started, ended []entry
	if backlog < maxBacklog {
		started, ended = n.news(r, q, now)
	}
	if len(started)+len(ended) == 0 {
		q.gathering = time.Time{}
	} else if q.gathering.IsZero() {
		q.gathering = now
	}
	due = q.ripe(now) || backlog > 0 && !now.Before(q.retry) && !n.paused(r.name, now)
	return backlog > 0 || !q.gathering.IsZero(), due
}

// prepare moves news into the backlog and picks the entries of the next message.
func (n *Notifier) prepare(r *receiver, q *queue, now time.Time) []*entry {
	if n.contested(r.name, now) {
		q.gathering, q.retry = time.Time{}, now.Add(time.Second)
		return nil
	}
	if q.ripe(now) {
		started, ended := n.news(r, q, now)
		n.enqueue(started)
		byReason := map[string][]entry{}
		for _, e := range ended {
			byReason[e.Alert.Reason] = append(byReason[e.Alert.Reason], e)
		}
		for _, reason := range slices.Sorted(maps.Keys(byReason)) {
			n.enqueue(byReason[reason])
		}
		q.gathering = time.Time{}
	}
	for _, e := range slices.Concat(n.backlog(r.name, now)...) {
		isSilenced := n.alerts[e.Subject].GetSilencedUntil() != 0 && !r.opensTickets()
		if isSilenced || now.Sub(e.Time) > retention {
			n.journal.merge(n.next(*e, nil, now))
		}
	}
	backlog := n.backlog(r.name, now)
	if len(backlog) == 0 || n.paused(r.name, now) {
		return nil
	}
	// Taking turns keeps a message that is always refused from blocking the others.
	return backlog[q.failures%len(backlog)]
}

// compose makes a message of its entries.
func (n *Notifier) compose(r *receiver, p pendingMessage) *message {
	m := &message{id: p.id, mesh: n.roster.GetMesh(), receiver: r.name, zone: r.zone, language: r.language, console: r.console, customers: customerNamesOf(n.roster)}
	for _, e := range p.entries {
		m.alerts = append(m.alerts, e.Alert)
	}
	slices.SortFunc(m.alerts, bySeverity)
	return m
}

// deliver makes one attempt at a receiver's next message.
func (n *Notifier) deliver(ctx context.Context, r *receiver, q *queue) {
	n.share(ctx)
	n.mu.Lock()
	entries := n.prepare(r, q, time.Now())
	if len(entries) == 0 {
		n.mu.Unlock()
		return
	}
	m := n.compose(r, pendingMessage{entries[0].Message, entries})
	lagging := n.lagging(r)
	revision := n.revision
	n.mu.Unlock()

	m.skips = func(recipient string) bool { return slices.Contains(lagging, recipient) }
	n.share(ctx)
	err := r.attempt(ctx, m)
	if !delivered(err) && ctx.Err() != nil {
		return
	}
	n.mu.Lock()
	if missed, ok := errors.AsType[partial](err); ok {
		for recipient, why := range missed {
			n.recordDeferred(r.queueOf(recipient), revision, why)
			lagging = append(lagging, recipient)
		}
		err = nil
	}
	n.record(r.name, revision, err)
	q.attempted(err == nil)
	if err == nil {
		// The copies come first, so that a journal that is cut short loses no message.
		for _, recipient := range lagging {
			n.deferFor(r.queueOf(recipient), entries, time.Now())
		}
		for _, e := range entries {
			done := *e
			done.Sequence = e.Sequence + 1
			done.Message = ""
			done.source = ""
			if !e.Alert.firing() {
				done.Alert = nil
			}
			n.journal.merge(done)
		}
	}
	n.mu.Unlock()
	n.share(ctx)
}

// paused reports whether the last attempt from a queue, by any controller, was answered
// with a request to wait that still holds.
func (n *Notifier) paused(name string, now time.Time) bool {
	e := n.journal.get(name, outcomeSubject)
	return e.Outcome != nil && e.Outcome.Revision == n.revision && now.Sub(e.Time).Abs() < e.Outcome.Wait
}

// record notes the outcome of an attempt that was made under a revision of the receivers file.
func (n *Notifier) record(receiver string, revision uint64, err error) {
	old := n.journal.get(receiver, outcomeSubject)
	before := cmp.Or(old.Outcome, &outcome{})
	e := n.next(old, nil, time.Now())
	e.Outcome = &outcome{Revision: revision, LastSuccess: e.Time.UnixMilli()}
	if revision == n.revision {
		e.Outcome.Setup = n.setupOf(receiver)
	}
	if err != nil {
		e.Outcome.Error = err.Error()
		e.Outcome.LastSuccess = before.LastSuccess
		e.Outcome.Wait = failureOf(err).wait
		if before.Error == "" {
			n.log.Warn("notification failed", "receiver", receiver, "err", err)
		}
	}
	n.journal.merge(e)
}
