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

// addIncident records a suspicious login or a new SSH key as a series, which raises an alert for a
// day. If the metric then has too many incidents, the oldest one of the user who has the most is
// dropped. So no user can crowd out another user's incidents.
func (s *state) addIncident(metric, subject string, now time.Time) {
	subject = sanitiseText(subject)
	s.removeIncident(metric, subject)
	s.Incidents = slices.DeleteFunc(s.Incidents, func(g gauge) bool { return now.Sub(g.Time).Abs() >= recentPeriod })

	s.Incidents = append(s.Incidents, gauge{metric, subject, 1, now})
	s.hasNewIncident = true

	sameMetric := slices.DeleteFunc(slices.Clone(s.Incidents), func(g gauge) bool { return g.Name != metric })
	if len(sameMetric) <= series.MaxIncidents {
		return
	}

	countByUser := map[string]int{}
	for _, g := range sameMetric {
		countByUser[userOfIncident(g)]++
	}
	dropped := slices.MaxFunc(sameMetric, func(a, b gauge) int {
		return cmp.Compare(countByUser[userOfIncident(a)], countByUser[userOfIncident(b)])
	})
	s.removeIncident(metric, dropped.Subject)
}

// userOfIncident returns the user from an incident's subject, which is "USER FINGERPRINT" for a key
// and "USER@ORIGIN" for a login.
func userOfIncident(g gauge) string {
	user, _, _ := strings.Cut(g.Subject, " SHA256:")
	user, _, _ = strings.Cut(user, "@")
	return user
}

func (s *state) removeIncident(metric, subject string) {
	s.Incidents = slices.DeleteFunc(s.Incidents, func(g gauge) bool { return g.Name == metric && g.Subject == subject })
}

// announceIncidents signals Config.Incidents if there is a new incident. It must be called after
// updateGauges, so that Samples already includes the incident.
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

// applyLoginReview finishes a review, stores its history and incidents, and returns its events. A
// history that has advanced without an event need not be saved, because after a restart the same
// log lines are read again.
func (c *Collector) applyLoginReview(review *authlog.Review, now time.Time) []*fleetv1.Event {
	review.Finish()
	c.state.Logins = review.History
	c.unsaved = c.unsaved || review.Learning
	for _, incident := range review.Incidents {
		c.state.addIncident(incident.Name, incident.LabelValue, now)
	}
	return review.Events
}
