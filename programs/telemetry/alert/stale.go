package alert

import (
	"encoding/json"
	"net/http"
	"time"
)

const stalePath = "/peer/alerts/stale"

// staleAlerts holds the alerts that fire without a fresh reading. No rule matches them any more, so
// a controller that was not there can only get them from another.
type staleAlerts struct {
	// Now and Started are as in onsets.
	Now     time.Time  `json:"now"`
	Started time.Time  `json:"started"`
	Alerts  []instance `json:"alerts"`
}

func (e *Engine) serveStale(w http.ResponseWriter, _ *http.Request) {
	e.mu.Lock()
	answer := staleAlerts{Now: time.Now(), Started: later(e.started, e.lastBlind)}
	for in := range e.state.instances {
		isAboutReading := !in.Down && !in.Unpolled
		if in.Stale && in.firing() && isAboutReading {
			answer.Alerts = append(answer.Alerts, *in)
		}
	}
	e.mu.Unlock()
	_ = json.NewEncoder(w).Encode(answer) // the peer asks again
}

// adoptStale takes over the alerts of machines and things that this controller cannot judge. A
// peer that was away after an alert last held may have missed its end: only a new
// controller, which knows no better, takes its word.
func (e *Engine) adoptStale(peer staleAlerts, now time.Time) {
	if now.Sub(peer.Now).Abs() > controllerLag {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	s := &e.state
	for _, in := range peer.Alerts {
		machine := e.mesh.Machine(in.Node)
		own := s.Active[in.Rule][in.ID]
		if _, inForce := e.rules.isDefault[in.Rule]; !inForce || machine == nil || online(machine) && !in.Unread || machine.GetPrivate() || own != nil && own.firing() {
			continue
		}
		if s.restored && in.Matched.Before(peer.Started) || s.Resolved[in.ID].GetResolvedAt() > in.Since.UnixMilli() {
			continue
		}
		if s.Active[in.Rule] == nil {
			s.Active[in.Rule] = map[string]*instance{}
		}
		in.Outage = "" // the other controller's crowd
		s.Active[in.Rule][in.ID], s.changed = &in, true
		e.wake.send()
	}
}
