package alert

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/retry"
	"warren/programs/telemetry/internal/peers"
)

// A controller that was new, off or out of reach sees an alert later than it began.
// By itself it could not tell an acknowledgement of this firing from one of an
// earlier firing, and would wait out the rule's "for" again. So it asks the others.

const (
	onsetsPath = "/peer/alerts/onsets"
	askEvery   = 5 * time.Second
	// catchUpFor is how long after its start a controller asks about all alerts.
	catchUpFor = 15 * time.Minute
	// One that has no answer to go by asks again after askAgain.
	askAgain  = time.Minute
	maxOnsets = 32 << 20 // bytes
)

// onsets answers a list of alerts' ids, by the clock of the controller that is asked.
type onsets struct {
	Now time.Time `json:"now"`
	// Started is since when it has watched without a break.
	Started time.Time        `json:"started"`
	Alerts  map[string]onset `json:"alerts"`
}

type onset struct {
	Since       time.Time `json:"since"`
	PendingFrom time.Time `json:"pending_from,omitzero"`
	PreviousEnd time.Time `json:"previous_end,omitzero"`
}

// occurrence is an instance or an outage. Outages have no "for".
type occurrence struct {
	*period
	pendingFrom *time.Time
}

// occurrences returns those that have not ended, by id.
func (s *state) occurrences(yield func(string, occurrence) bool) {
	for in := range s.instances {
		if !yield(in.ID, occurrence{&in.period, &in.PendingFrom}) {
			return
		}
	}
	for id, o := range s.Outages {
		if !yield(id, occurrence{&o.period, new(time.Time)}) {
			return
		}
	}
}

// Register adds what the node and other controllers call to mux.
func (e *Engine) Register(mux *http.ServeMux) {
	mux.HandleFunc(http.MethodPost+" "+stalePath, e.serveStale)
	mux.HandleFunc(http.MethodPost+" "+fleet.JudgedAlertsPath+"{group}", e.takeJudged)
	mux.HandleFunc(http.MethodGet+" "+fleet.JudgedAlertsPath+"{group}", e.serveJudged)
	mux.HandleFunc(http.MethodPost+" "+onsetsPath, func(w http.ResponseWriter, r *http.Request) {
		var ids []string
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxOnsets)).Decode(&ids); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		slices.Sort(ids)
		e.mu.Lock()
		answer := onsets{Now: time.Now(), Started: later(e.started, e.lastBlind), Alerts: map[string]onset{}}
		for id, o := range e.state.occurrences {
			if _, asked := slices.BinarySearch(ids, id); asked {
				answer.Alerts[id] = onset{o.Since, *o.pendingFrom, o.PreviousEnd}
			}
		}
		e.mu.Unlock()
		_ = json.NewEncoder(w).Encode(answer) // the peer asks again
	})
}

// catchUp asks the other controllers about doubtful and stale alerts until ctx ends.
func (e *Engine) catchUp(ctx context.Context) {
	answered := map[string]time.Time{} // when each last listed its stale alerts
	for retry.Pause(ctx, askEvery) {
		ids, m := e.doubtful(time.Now())
		for _, peer := range m.GetControllers() {
			if peer == m.GetSelf() || offline(m.Machine(peer)) {
				continue
			}
			var stale staleAlerts
			if time.Since(e.started) < catchUpFor && time.Since(answered[peer]) >= askAgain && e.ask(ctx, peer, stalePath, nil, &stale) == nil {
				answered[peer] = time.Now()
				e.adoptStale(stale, time.Now())
			}
			// Without an answer an alert stays unacknowledged, which errs on the side of telling.
			var answer onsets
			if len(ids) > 0 && e.ask(ctx, peer, onsetsPath, ids, &answer) == nil {
				e.backdate(answer, time.Now())
			}
		}
	}
}

// doubtful lists the alerts that may be older than they seem, and notes that they
// are asked about.
func (e *Engine) doubtful(now time.Time) (ids []string, _ *mesh) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, o := range e.state.occurrences {
		early := now.Sub(e.started) < catchUpFor && !o.Since.Before(e.started)
		unmatched := !e.mesh.acknowledged(id, *o.period, now) && slices.ContainsFunc(e.mesh.silences[id], func(s silence) bool {
			return s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT
		})
		if (early || unmatched) && now.Sub(o.asked) >= askAgain {
			ids = append(ids, id)
			o.asked = now
		}
	}
	return ids, e.mesh
}

func (m *mesh) acknowledged(id string, p period, now time.Time) bool {
	return slices.ContainsFunc(m.silences[id], func(s silence) bool { return s.acknowledges(p, now) })
}

func (e *Engine) ask(ctx context.Context, peer, path string, ids []string, answer any) error {
	body, err := json.Marshal(ids)
	if err != nil {
		return err
	}
	return peers.Post(ctx, e.cfg.Peers, peer, path, body, askEvery, peers.JSON(answer, maxOnsets))
}

// backdate takes over earlier onsets from a controller that knows better. One that
// has just returned does not: its alert may have ended and begun again meanwhile.
func (e *Engine) backdate(peer onsets, now time.Time) {
	if now.Sub(peer.Now).Abs() > controllerLag {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, own := range e.state.occurrences {
		theirs, known := peer.Alerts[id]
		if !known || !theirs.Since.Before(own.Since) || theirs.Since.Before(own.PreviousEnd) {
			continue
		}
		earlier := *own.period
		earlier.Since, earlier.PreviousEnd = theirs.Since, later(own.PreviousEnd, theirs.PreviousEnd)
		missed := theirs.Since.Before(e.started) && peer.Started.Before(e.started)
		witnessed := !theirs.Since.Before(peer.Started) && e.mesh.acknowledged(id, earlier, now)
		if !missed && !witnessed {
			continue
		}
		*own.period, e.state.changed = earlier, true
		if theirs.PendingFrom.Before(*own.pendingFrom) {
			*own.pendingFrom = theirs.PendingFrom
		}
		e.wake.send()
	}
}
