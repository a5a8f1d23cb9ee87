package alert

import (
	"encoding/json"
	"net/http"
	"time"
)

const stalePath = "/peer/alerts/stale"

// staleAlerts is a controller's list of the alerts that fire without a fresh reading. No rule
// matches them any more, so a controller that was away when they began can only learn them from
// another controller.
type staleAlerts struct {
	// Now and Started are as in onsetsAnswer.
	Now     time.Time  `json:"now"`
	Started time.Time  `json:"started"`
	Alerts  []instance `json:"alerts"`
}

// serveStale answers another controller with this controller's staleAlerts.
func (e *Engine) serveStale(w http.ResponseWriter, _ *http.Request) {
	e.mu.Lock()
	answer := staleAlerts{Now: time.Now(), Started: laterOf(e.started, e.lastImpaired)}
	for in := range e.state.allInstances {
		isAboutReading := !in.Down && !in.Unpolled
		if in.Stale && in.isFiring() && isAboutReading {
			answer.Alerts = append(answer.Alerts, *in)
		}
	}
	e.mu.Unlock()

	_ = json.NewEncoder(w).Encode(answer) // on failure, the peer asks again
}

// adoptStale takes over a peer's stale alerts about machines and things for which this controller
// has no fresh reading. A peer that was away after an alert last matched may have missed the
// alert's end. Such an alert is adopted only by a new controller, which has nothing better to go
// by.
func (e *Engine) adoptStale(peer staleAlerts, now time.Time) {
	// Ignore a peer whose clock differs too much, because its times cannot be compared with the
	// local ones.
	if now.Sub(peer.Now).Abs() > maxControllerLag {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	s := &e.state
	for _, in := range peer.Alerts {
		machine := e.mesh.Machine(in.Node)
		local := s.Active[in.Rule][in.ID]
		// Skip an alert if its rule is not in force, or if its machine is unknown or private. Also
		// skip it if this controller gets fresh readings of the thing, or already has the alert
		// firing.
		if _, inForce := e.rules.isDefault[in.Rule]; !inForce || machine == nil || isOnline(machine) && !in.Unread || machine.GetPrivate() || local != nil && local.isFiring() {
			continue
		}
		// Skip an alert whose end the peer may have missed, unless this controller is new. Also
		// skip one that this controller has seen resolve.
		if s.restored && in.Matched.Before(peer.Started) || s.Resolved[in.ID].GetResolvedAt() > in.Since.UnixMilli() {
			continue
		}

		if s.Active[in.Rule] == nil {
			s.Active[in.Rule] = map[string]*instance{}
		}
		in.Outage = "" // that was a source group on the other controller
		s.Active[in.Rule][in.ID], s.changed = &in, true
		e.wake.send()
	}
}
