package notify

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"warren/programs/telemetry/internal/peers"
)

// peer is another controller.
type peer struct {
	id string

	// Guarded by the Notifier's mutex.
	status       *status // nil until its journal has been read once
	failingSince time.Time

	// turn is held for an exchange, and guards the cursors.
	turn   chan struct{}
	pulled cursor // in its journal
	pushed uint64 // in ours
}

// status is what a controller says of itself.
type status struct {
	// Ready is set while it has the receivers and evaluates the rules.
	Ready  bool `json:"ready"`
	Leader bool `json:"leader"`
	// Behind is set while it stores no readings or is overloaded. It then sends only if no other can.
	Behind bool `json:"behind"`
	// Busy names the queues that it is sending from.
	Busy []string `json:"busy"`
}

// cursor is a version of a journal. Versions count again in each process.
type cursor struct {
	Process string `json:"process"`
	Version uint64 `json:"version"`
}

// exchange is both the request and the response by which journals are merged.
type exchange struct {
	// From is the sender's process.
	From string `json:"from"`
	// Now is the sender's clock, by which the entries' times are converted.
	Now     time.Time `json:"now"`
	Entries []entry   `json:"entries"`
	// Cursor is how much of the responder's journal the requester has.
	Cursor cursor `json:"cursor"`
	Status status `json:"status,omitzero"`
}

const (
	exchangePath    = "/peer/notify/exchange"
	exchangeEvery   = 5 * time.Second
	exchangeTimeout = 5 * time.Second
	exchangeEntries = 500
	maxExchange     = 32 << 20
	// How long a controller must have failed to answer before others send in its place.
	peerPatience   = 8 * time.Second
	leaderPatience = 30 * time.Second
)

// status needs the mutex.
func (n *Notifier) status(now time.Time) status {
	s := status{
		Ready:  n.settings != nil && now.Sub(n.evaluated) < evaluationOverdue,
		Leader: n.roster.GetLeader() == n.roster.GetSelf(),
		Behind: n.behind,
	}
	for name := range n.busy {
		s.Busy = append(s.Busy, name)
	}
	return s
}

// counts reports whether a peer may still be sending. It needs the mutex.
func (n *Notifier) counts(p *peer, now time.Time) bool {
	patience := peerPatience
	if p.id == n.roster.GetLeader() {
		patience = leaderPatience
	}
	return p.failingSince.IsZero() || now.Sub(p.failingSince) < patience
}

// elected reports whether this controller is the one that sends. It needs the mutex.
func (n *Notifier) elected(now time.Time) bool {
	own := n.status(now)
	for _, p := range n.peers {
		switch {
		case !n.counts(p, now):
		case p.status == nil:
			return false
		case !p.status.Ready, own.Leader && !p.failingSince.IsZero():
		case p.status.Behind != own.Behind:
			if own.Behind {
				return false
			}
		case p.status.Leader && !own.Leader, p.status.Leader == own.Leader && p.id < n.roster.GetSelf():
			return false
		}
	}
	return own.Ready
}

// contested reports whether another controller is still sending from a queue. Each
// marks the queue busy before it asks the others, so of two at least one sees the
// other. It needs the mutex.
func (n *Notifier) contested(queue string, now time.Time) bool {
	for _, p := range n.peers {
		if p.status != nil && n.counts(p, now) && slices.Contains(p.status.Busy, queue) {
			return true
		}
	}
	return false
}

// share saves the journal and merges it with those of the controllers that have
// been answering.
func (n *Notifier) share(ctx context.Context) {
	n.shareWith(ctx, func(p *peer) bool { return p.failingSince.IsZero() })
}

func (n *Notifier) shareWith(ctx context.Context, wanted func(*peer) bool) {
	n.journal.save()
	var wg sync.WaitGroup
	n.mu.Lock()
	for _, p := range n.peers {
		if wanted(p) {
			wg.Go(func() { n.reconcile(ctx, p) })
		}
	}
	n.mu.Unlock()
	wg.Wait()
	n.journal.save()
}

func (n *Notifier) reconcile(ctx context.Context, p *peer) {
	began := time.Now()
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	n.mu.Lock()
	failedMeanwhile := !p.failingSince.Before(began)
	n.mu.Unlock()
	if failedMeanwhile {
		return
	}
	status, err := n.catchUp(ctx, p)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		p.status = status
		p.failingSince = time.Time{}
	} else if p.failingSince.IsZero() && ctx.Err() == nil {
		p.failingSince = time.Now()
	}
}

// catchUp exchanges pages of entries until neither side has more.
func (n *Notifier) catchUp(ctx context.Context, p *peer) (*status, error) {
	for {
		entries, version := n.page(p.pushed, p.pulled.Process)
		answer, err := n.call(ctx, p.id, exchange{From: n.process, Now: time.Now(), Entries: entries, Cursor: p.pulled})
		if err != nil {
			return nil, err
		}
		n.take(answer)
		restarted := p.pulled.Process != "" && answer.From != p.pulled.Process
		p.pulled = answer.Cursor
		p.pushed = version
		if restarted {
			p.pushed = 0
		} else if len(entries) < exchangeEntries && len(answer.Entries) < exchangeEntries {
			return &answer.Status, nil
		}
	}
}

// page is the next entries after a version, and the version that they lead to. It
// leaves out those that came from the process it is for.
func (n *Notifier) page(version uint64, process string) ([]entry, uint64) {
	var out []entry
	for _, e := range n.journal.since(version) {
		if len(out) == exchangeEntries {
			break
		}
		version = e.version
		if e.source == "" || e.source != process {
			out = append(out, *e)
		}
	}
	return out, version
}

func (n *Notifier) take(x exchange) {
	offset := time.Since(x.Now)
	for i := range x.Entries {
		x.Entries[i].Time, x.Entries[i].source = x.Entries[i].Time.Add(offset), x.From
	}
	n.journal.merge(x.Entries...)
}

func (n *Notifier) call(ctx context.Context, id string, request exchange) (answer exchange, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return answer, err
	}
	err = peers.Post(ctx, n.client, id, exchangePath, body, exchangeTimeout, peers.JSON(&answer, maxExchange))
	return answer, err
}

func (n *Notifier) serveExchange(w http.ResponseWriter, r *http.Request) {
	var request exchange
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxExchange)).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	n.take(request)
	n.journal.save()
	answer := exchange{From: n.process, Now: time.Now(), Cursor: request.Cursor}
	if answer.Cursor.Process != n.process {
		answer.Cursor = cursor{Process: n.process}
	}
	// The status comes first: a queue that is no longer busy has its entries in the page.
	n.mu.Lock()
	answer.Status = n.status(answer.Now)
	n.mu.Unlock()
	answer.Entries, answer.Cursor.Version = n.page(answer.Cursor.Version, request.From)
	_ = json.NewEncoder(w).Encode(answer) // the peer asks again
}
