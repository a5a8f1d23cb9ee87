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

// A controller that was new, switched off or out of reach first sees an alert some time after the
// alert began. By itself, it could not tell an acknowledgement of this firing from one of an
// earlier firing, and it would wait out the rule's "for" again. So it asks the other controllers
// for the alert's onset: the time at which the alert began.

const (
	onsetsPath  = "/peer/alerts/onsets"
	askInterval = 5 * time.Second
	// catchUpPeriod is how long after its start a controller asks about all alerts.
	catchUpPeriod = 15 * time.Minute
	// repeatInterval is how long a controller waits before it repeats a question.
	repeatInterval  = time.Minute
	maxMessageBytes = 32 << 20
)

// onsetsAnswer is a controller's answer to a list of alert IDs. All times are by that controller's
// clock.
type onsetsAnswer struct {
	Now time.Time `json:"now"`
	// Started is the time since which that controller has been watching without a break.
	Started time.Time        `json:"started"`
	Alerts  map[string]onset `json:"alerts"`
}

// onset holds the start times of one alert, as in period and instance.
type onset struct {
	Since       time.Time `json:"since"`
	PendingFrom time.Time `json:"pending_from,omitzero"`
	PreviousEnd time.Time `json:"previous_end,omitzero"`
}

// occurrence points to the times of an instance or an outage. An outage has no "for", so its
// pendingFrom points to a dummy.
type occurrence struct {
	*period
	pendingFrom *time.Time
}

// allOccurrences iterates over the instances and outages that have not ended, with their IDs.
func (s *state) allOccurrences(yield func(string, occurrence) bool) {
	for in := range s.allInstances {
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

// Register adds to mux the endpoints that the node and the other controllers call.
func (e *Engine) Register(mux *http.ServeMux) {
	mux.HandleFunc(http.MethodPost+" "+stalePath, e.serveStale)
	mux.HandleFunc(http.MethodPost+" "+fleet.ComputedAlertsPath+"{group}", e.receiveNodeAlerts)
	mux.HandleFunc(http.MethodGet+" "+fleet.ComputedAlertsPath+"{group}", e.serveNodeAlerts)

	mux.HandleFunc(http.MethodPost+" "+onsetsPath, func(w http.ResponseWriter, r *http.Request) {
		var ids []string
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessageBytes)).Decode(&ids); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		slices.Sort(ids)

		e.mu.Lock()
		answer := onsetsAnswer{Now: time.Now(), Started: laterOf(e.started, e.lastImpaired), Alerts: map[string]onset{}}
		for id, o := range e.state.allOccurrences {
			if _, asked := slices.BinarySearch(ids, id); asked {
				answer.Alerts[id] = onset{o.Since, *o.pendingFrom, o.PreviousEnd}
			}
		}
		e.mu.Unlock()

		_ = json.NewEncoder(w).Encode(answer) // on failure, the peer asks again
	})
}

// catchUpWithPeers asks the other controllers for their stale alerts, and for the onsets that this
// controller is unsure of, until ctx ends.
func (e *Engine) catchUpWithPeers(ctx context.Context) {
	lastStaleAnswer := map[string]time.Time{} // by controller
	for retry.Pause(ctx, askInterval) {
		ids, m := e.takeUncertainOnsets(time.Now())
		for _, peer := range m.GetControllers() {
			if peer == m.GetSelf() || isOffline(m.Machine(peer)) {
				continue
			}

			var stale staleAlerts
			if time.Since(e.started) < catchUpPeriod && time.Since(lastStaleAnswer[peer]) >= repeatInterval && e.askPeer(ctx, peer, stalePath, nil, &stale) == nil {
				lastStaleAnswer[peer] = time.Now()
				e.adoptStale(stale, time.Now())
			}

			// Without an answer, an alert stays unacknowledged, which errs on the side of
			// notifying.
			var answer onsetsAnswer
			if len(ids) > 0 && e.askPeer(ctx, peer, onsetsPath, ids, &answer) == nil {
				e.adoptEarlierOnsets(answer, time.Now())
			}
		}
	}
}

// takeUncertainOnsets returns the IDs of the alerts that may be older than they seem, and the
// current mesh. It marks those alerts as asked about, so that it does not return them again for
// repeatInterval.
func (e *Engine) takeUncertainOnsets(now time.Time) (ids []string, _ *meshView) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for id, o := range e.state.allOccurrences {
		// An alert may be older than it seems in two cases. It began soon after this controller
		// started, or it has an acknowledgement that does not fit the start time known here.
		beganDuringCatchUp := now.Sub(e.started) < catchUpPeriod && !o.Since.Before(e.started)
		hasUnmatchedAck := !e.mesh.isAcknowledged(id, *o.period, now) && slices.ContainsFunc(e.mesh.silences[id], func(s silence) bool {
			return s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT
		})
		if (beganDuringCatchUp || hasUnmatchedAck) && now.Sub(o.askedAt) >= repeatInterval {
			ids = append(ids, id)
			o.askedAt = now
		}
	}
	return ids, e.mesh
}

func (m *meshView) isAcknowledged(id string, p period, now time.Time) bool {
	return slices.ContainsFunc(m.silences[id], func(s silence) bool { return s.acknowledgesPeriod(p, now) })
}

func (e *Engine) askPeer(ctx context.Context, peer, path string, ids []string, answer any) error {
	body, err := json.Marshal(ids)
	if err != nil {
		return err
	}
	return peers.Post(ctx, e.cfg.Peers, peer, path, body, askInterval, peers.DecodeJSON(answer, maxMessageBytes))
}

// adoptEarlierOnsets moves the start of alerts back to the times that a peer reports, where the
// peer knows better. A peer that has just returned does not know better: its alert may have ended
// and begun again while it was away. The answer of a peer whose clock differs too much is ignored.
func (e *Engine) adoptEarlierOnsets(peer onsetsAnswer, now time.Time) {
	if now.Sub(peer.Now).Abs() > maxControllerLag {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	for id, local := range e.state.allOccurrences {
		remote, known := peer.Alerts[id]
		// Only an earlier start is of interest, and only one that lies after the end of the
		// previous occurrence.
		if !known || !remote.Since.Before(local.Since) || remote.Since.Before(local.PreviousEnd) {
			continue
		}

		earlier := *local.period
		earlier.Since, earlier.PreviousEnd = remote.Since, laterOf(local.PreviousEnd, remote.PreviousEnd)
		// The peer knows better in two cases. It was already watching, and the alert had begun,
		// before this controller started. Or it saw the alert begin, and an acknowledgement fits
		// that start.
		beganBeforeStart := remote.Since.Before(e.started) && peer.Started.Before(e.started)
		peerSawAckedOnset := !remote.Since.Before(peer.Started) && e.mesh.isAcknowledged(id, earlier, now)
		if !beganBeforeStart && !peerSawAckedOnset {
			continue
		}

		*local.period, e.state.changed = earlier, true
		if remote.PendingFrom.Before(*local.pendingFrom) {
			*local.pendingFrom = remote.PendingFrom
		}
		e.wake.send()
	}
}
