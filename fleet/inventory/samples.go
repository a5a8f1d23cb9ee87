package inventory

import (
	"cmp"
	"slices"
	"time"

	"warren/fleet"
	"warren/fleet/posture"
	"warren/fleet/series"
)

// Samples returns the inventory's series as of the last reading. It reads nothing
// and is safe for concurrent use. A private machine has none.
func (c *Collector) Samples() []fleet.Sample { return c.samples(time.Now()) }

func (c *Collector) samples(now time.Time) []fleet.Sample {
	gauges := c.gauges.Load()
	if gauges == nil {
		return nil
	}
	out := make([]fleet.Sample, 0, len(*gauges))
	for _, g := range *gauges {
		age := now.Sub(g.Time).Truncate(time.Second)
		switch g.Name {
		case series.AdminNew, series.ListenerNew, series.ServiceRemoved, series.LoginAfterFailures, series.LoginNewNetwork, series.SSHKeyNew:
			if age.Abs() >= newFor {
				continue
			}
		case series.BackupAge, series.VirusSignaturesAge, series.UpdatesListsAge:
			g.Value = max(0, age.Seconds())
		case series.CertificateRemaining:
			g.Value = -age.Seconds()
		}
		out = append(out, fleet.Sample{Name: g.Name, Thing: g.Thing, Value: g.Value})
	}
	return out
}

// gauge is a sample, or the time that its value is counted from.
type gauge struct {
	Name  string    `json:"name"`
	Thing string    `json:"thing,omitempty"`
	Value float64   `json:"value,omitempty"`
	Time  time.Time `json:"time,omitzero"`
}

func count(name string, n int) gauge { return gauge{Name: name, Value: float64(n)} }

func boolean(name, thing string, holds bool) gauge {
	return gauge{Name: name, Thing: thing, Value: pick(holds, 1.0, 0)}
}

func (c *Collector) updateGauges(now time.Time) {
	all := append(c.listsAge(now), c.state.Incidents...)
	if !c.settled() {
		all = append(all, boolean(series.Settled, "", false))
	}
	for _, s := range c.sources {
		all = append(all, c.state.Readings[s.section].Gauges...)
		if c.unreadable(s, now) {
			all = append(all, boolean(series.SectionUnreadable, s.section, true))
		}
	}
	for user, since := range c.state.NewAdmins {
		all = append(all, gauge{series.AdminNew, user, 1, since})
	}
	for listener, since := range c.state.NewListeners {
		all = append(all, gauge{series.ListenerNew, listener, 1, since})
	}
	if score, known := posture.Score(posture.Judge(c.posture(), now)); known && c.settled() {
		all = append(all, gauge{Name: series.PostureScore, Value: float64(score) / 100})
	}
	slices.SortFunc(all, func(a, b gauge) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Thing, b.Thing)) })
	c.gauges.Store(&all)
}

// settled tells that every source has been read since the start. Until then the score
// would be that of some checks only, and jump.
func (c *Collector) settled() bool {
	return !slices.ContainsFunc(c.sources, func(s *source) bool { return s.unread.GetCause() == pending })
}
