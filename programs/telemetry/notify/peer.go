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

	// status and failingSince are guarded by Notifier.mu.
	status *status // nil until the first successful exchange
	// failingSince is zero if the last exchange succeeded.
	failingSince time.Time

	// exchangeLock is held during an exchange, and guards the following.
	exchangeLock chan struct{}
	pulled       cursor // how much of the peer's journal this controller has
	pushed       uint64 // the version of this controller's journal that the peer has
}

// status is the state that a controller reports to its peers, so that they can elect the sender.
type status struct {
	// Ready is true while the controller has a valid receivers file and evaluates the rules.
	Ready  bool `json:"ready"`
	Leader bool `json:"leader"`
	// Behind is true while the controller cannot store readings or is overloaded. It then sends
	// only if no other controller can.
	Behind bool `json:"behind"`
	// Busy names the queues that the controller is sending from.
	Busy []string `json:"busy"`
}

// cursor is a position in a controller's journal. It includes the process ID, because versions
// start again with each process.
type cursor struct {
	Process string `json:"process"`
	Version uint64 `json:"version"`
}

// exchange is the body of both the request and the response by which two controllers merge their
// journals.
type exchange struct {
	// From is the sender's process ID.
	From string `json:"from"`
	// Now is the sender's time. The other side uses it to convert the entries' times to its own
	// clock.
	Now     time.Time `json:"now"`
	Entries []entry   `json:"entries"`
	// Cursor is how much of the responder's journal the requester has.
	Cursor cursor `json:"cursor"`
	Status status `json:"status,omitzero"`
}

const (
	exchangePath     = "/peer/notify/exchange"
	exchangeInterval = 5 * time.Second
	exchangeTimeout  = 5 * time.Second
	maxPageEntries   = 500
	maxExchangeBytes = 32 << 20
	// The takeover delays say how long a controller must have failed to answer before another sends
	// in its place.
	peerTakeoverDelay   = 8 * time.Second
	leaderTakeoverDelay = 30 * time.Second
)

// ownStatus returns this controller's status. The caller must hold n.mu.
func (n *Notifier) ownStatus(now time.Time) status {
	s := status{
		Ready:  n.settings != nil && now.Sub(n.lastEvaluation) < maxEvaluationAge,
		Leader: n.roster.GetLeader() == n.roster.GetSelf(),
		Behind: n.behind,
	}
	for name := range n.busy {
		s.Busy = append(s.Busy, name)
	}
	return s
}

// isPresumedAlive reports whether a peer may still be sending: it answers, or has been failing for
// less than its takeover delay. The caller must hold n.mu.
func (n *Notifier) isPresumedAlive(p *peer, now time.Time) bool {
	takeoverDelay := peerTakeoverDelay
	if p.id == n.roster.GetLeader() {
		takeoverDelay = leaderTakeoverDelay
	}
	return p.failingSince.IsZero() || now.Sub(p.failingSince) < takeoverDelay
}

// isElected reports whether this controller is the one that sends. Among the controllers that are
// ready, one that is not behind is preferred, then the leader, and then the lowest ID. The caller
// must hold n.mu.
func (n *Notifier) isElected(now time.Time) bool {
	own := n.ownStatus(now)
	for _, p := range n.peers {
		switch {
		// Ignore a peer that has been failing for too long.
		case !n.isPresumedAlive(p, now):
		// Wait for the peer's first answer.
		case p.status == nil:
			return false
		// Ignore a peer that is not ready. The leader also ignores a failing peer at once.
		case !p.status.Ready, own.Leader && !p.failingSince.IsZero():
		// If only one of the two is behind, the other one is preferred.
		case p.status.Behind != own.Behind:
			if own.Behind {
				return false
			}
		// The peer is preferred if only it is the leader, or if leadership does not decide and its
		// ID is lower.
		case p.status.Leader && !own.Leader, p.status.Leader == own.Leader && p.id < n.roster.GetSelf():
			return false
		}
	}
	return own.Ready
}

// isPeerSending reports whether another controller is still sending from a queue. Each controller
// marks the queue busy before it asks the others, so if two start together, at least one sees the
// other. The caller must hold n.mu.
func (n *Notifier) isPeerSending(queueName string, now time.Time) bool {
	for _, p := range n.peers {
		if p.status != nil && n.isPresumedAlive(p, now) && slices.Contains(p.status.Busy, queueName) {
			return true
		}
	}
	return false
}

// syncJournal saves the journal, and merges it with the journals of the peers that are not failing.
func (n *Notifier) syncJournal(ctx context.Context) {
	n.syncJournalWith(ctx, func(p *peer) bool { return p.failingSince.IsZero() })
}

func (n *Notifier) syncJournalWith(ctx context.Context, isSelected func(*peer) bool) {
	n.journal.save()

	var wg sync.WaitGroup
	n.mu.Lock()
	for _, p := range n.peers {
		if isSelected(p) {
			wg.Go(func() { n.syncPeer(ctx, p) })
		}
	}
	n.mu.Unlock()

	wg.Wait()
	n.journal.save()
}

// syncPeer merges journals with one peer, and records the peer's status or its failure.
func (n *Notifier) syncPeer(ctx context.Context, p *peer) {
	began := time.Now()
	p.exchangeLock <- struct{}{}
	defer func() { <-p.exchangeLock }()

	// Do not try again if another exchange failed while this one waited for the lock.
	n.mu.Lock()
	failedMeanwhile := !p.failingSince.Before(began)
	n.mu.Unlock()
	if failedMeanwhile {
		return
	}

	status, err := n.exchangeAll(ctx, p)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		p.status = status
		p.failingSince = time.Time{}
	} else if p.failingSince.IsZero() && ctx.Err() == nil {
		p.failingSince = time.Now()
	}
}

// exchangeAll exchanges pages of entries until neither side has more, and returns the peer's
// status.
func (n *Notifier) exchangeAll(ctx context.Context, p *peer) (*status, error) {
	for {
		entries, version := n.pageAfter(p.pushed, p.pulled.Process)
		response, err := n.postExchange(ctx, p.id, exchange{From: n.processID, Now: time.Now(), Entries: entries, Cursor: p.pulled})
		if err != nil {
			return nil, err
		}
		n.mergeExchange(response)

		restarted := p.pulled.Process != "" && response.From != p.pulled.Process
		p.pulled = response.Cursor
		p.pushed = version
		// A peer that has restarted may have lost entries, so send all of them again.
		if restarted {
			p.pushed = 0
		} else if len(entries) < maxPageEntries && len(response.Entries) < maxPageEntries {
			return &response.Status, nil
		}
	}
}

// pageAfter returns the next page of entries after a version, and the version at which to continue.
// It leaves out the entries that came from peerProcess, which has them already.
func (n *Notifier) pageAfter(version uint64, peerProcess string) ([]entry, uint64) {
	var out []entry
	for _, e := range n.journal.entriesAfter(version) {
		if len(out) == maxPageEntries {
			break
		}
		version = e.version
		if e.sourceProcess == "" || e.sourceProcess != peerProcess {
			out = append(out, *e)
		}
	}
	return out, version
}

// mergeExchange merges a peer's entries into the journal, converting their times to the local
// clock.
func (n *Notifier) mergeExchange(x exchange) {
	offset := time.Since(x.Now)
	for i := range x.Entries {
		x.Entries[i].Time, x.Entries[i].sourceProcess = x.Entries[i].Time.Add(offset), x.From
	}
	n.journal.merge(x.Entries...)
}

func (n *Notifier) postExchange(ctx context.Context, peerID string, request exchange) (response exchange, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return response, err
	}
	err = peers.Post(ctx, n.client, peerID, exchangePath, body, exchangeTimeout, peers.DecodeJSON(&response, maxExchangeBytes))
	return response, err
}

func (n *Notifier) serveExchange(w http.ResponseWriter, r *http.Request) {
	var request exchange
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxExchangeBytes)).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	n.mergeExchange(request)
	n.journal.save()

	response := exchange{From: n.processID, Now: time.Now(), Cursor: request.Cursor}
	// A cursor from another process means nothing here, so start from the beginning of the journal.
	if response.Cursor.Process != n.processID {
		response.Cursor = cursor{Process: n.processID}
	}

	// Read the status before the page, so that the page has the entries of every queue that the
	// status shows as no longer busy.
	n.mu.Lock()
	response.Status = n.ownStatus(response.Now)
	n.mu.Unlock()
	response.Entries, response.Cursor.Version = n.pageAfter(response.Cursor.Version, request.From)
	_ = json.NewEncoder(w).Encode(response) // after an error, the peer asks again
}
