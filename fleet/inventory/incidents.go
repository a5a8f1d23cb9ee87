package inventory

import (
	"cmp"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/authlog"
	"warren/fleet/series"
)

// addIncident starts a series that alerts for a day. If its metric has too many, it displaces the oldest
// of the user who has the most, so that no user can hide another's.
func (s *state) addIncident(metric, thing string, now time.Time) {
	thing = tidyText(thing)
	s.removeIncident(metric, thing)
	s.Incidents = slices.DeleteFunc(s.Incidents, func(g gauge) bool { return now.Sub(g.Time).Abs() >= newFor })

	s.Incidents = append(s.Incidents, gauge{metric, thing, 1, now})
	s.hasNewIncident = true

	same := slices.DeleteFunc(slices.Clone(s.Incidents), func(g gauge) bool { return g.Name != metric })
	if len(same) <= series.MaxIncidents {
		return
	}
	byUser := map[string]int{}
	for _, g := range same {
		byUser[userOfIncident(g)]++
	}
	displaced := slices.MaxFunc(same, func(a, b gauge) int { return cmp.Compare(byUser[userOfIncident(a)], byUser[userOfIncident(b)]) })
	s.removeIncident(metric, displaced.Thing)
}

// userOfIncident reads a key's "USER FINGERPRINT", or a login's "USER@ORIGIN".
func userOfIncident(g gauge) string {
	user, _, _ := strings.Cut(g.Thing, " SHA256:")
	user, _, _ = strings.Cut(user, "@")
	return user
}

func (s *state) removeIncident(metric, thing string) {
	s.Incidents = slices.DeleteFunc(s.Incidents, func(g gauge) bool { return g.Name == metric && g.Thing == thing })
}

// announceIncidents is called once the gauges have them.
func (c *Collector) announceIncidents() {
	if !c.state.hasNewIncident {
		return
	}
	c.state.hasNewIncident = false
	c.unsaved = true
	select {
	case c.cfg.Incidents <- struct{}{}:
	default:
	}
}

// takeLogins keeps what a review has found, and returns its events. A history that has moved on
// without an event need not be saved: after a restart the same lines are read again.
func (c *Collector) takeLogins(review *authlog.Review, now time.Time) []*fleetv1.Event {
	review.Finish()
	c.state.Logins = review.History
	c.unsaved = c.unsaved || review.Learning
	for _, incident := range review.Incidents {
		c.state.addIncident(incident.Name, incident.Thing, now)
	}
	return review.Events
}
