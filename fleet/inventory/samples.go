package inventory

import (
	"cmp"
	"slices"
	"time"

	"warren/fleet"
	"warren/fleet/posture"
	"warren/fleet/series"
)

// Samples returns the current values of the inventory's series, based on the last readings. It does
// no I/O, and is safe for concurrent use. A private machine has no samples.
func (c *Collector) Samples() []fleet.Sample { return c.samplesAt(time.Now()) }

func (c *Collector) samplesAt(now time.Time) []fleet.Sample {
	gauges := c.gauges.Load()
	if gauges == nil {
		return nil
	}

	out := make([]fleet.Sample, 0, len(*gauges))
	for _, g := range *gauges {
		age := now.Sub(g.Time).Truncate(time.Second)
		switch g.Name {
		case series.AdminNew, series.ListenerNew, series.ServiceRemoved, series.LoginAfterFailures, series.LoginNewNetwork, series.SSHKeyNew:
			if age.Abs() >= recentPeriod {
				continue
			}
		case series.BackupAge, series.VirusSignaturesAge, series.UpdatesListsAge:
			g.Value = max(0, age.Seconds())
		case series.CertificateRemaining:
			g.Value = -age.Seconds()
		}
		out = append(out, fleet.Sample{Name: g.Name, LabelValue: g.Subject, Value: g.Value})
	}
	return out
}

// gauge is the stored form of a sample. For a metric that depends on the clock, such as an age,
// samplesAt computes the sample from Time.
type gauge struct {
	Name    string    `json:"name"`
	Subject string    `json:"thing,omitempty"`
	Value   float64   `json:"value,omitempty"`
	Time    time.Time `json:"time,omitzero"`
}

func countGauge(name string, n int) gauge { return gauge{Name: name, Value: float64(n)} }

func boolGauge(name, subject string, value bool) gauge {
	return gauge{Name: name, Subject: subject, Value: ifElse(value, 1.0, 0)}
}

// updateGauges collects the gauges of all readings and of the collector's state, and publishes them
// for Samples.
func (c *Collector) updateGauges(now time.Time) {
	all := append(c.listsAgeGauge(now), c.state.Incidents...)
	if !c.allSourcesRead() {
		all = append(all, boolGauge(series.Settled, "", false))
	}

	for _, s := range c.sources {
		all = append(all, c.state.Readings[s.section].Gauges...)
		if c.checkUnreadable(s, now) {
			all = append(all, boolGauge(series.SectionUnreadable, s.section, true))
		}
	}

	for user, since := range c.state.NewAdmins {
		all = append(all, gauge{series.AdminNew, user, 1, since})
	}
	for listener, since := range c.state.NewListeners {
		all = append(all, gauge{series.ListenerNew, listener, 1, since})
	}
	if score, known := posture.Score(posture.Judge(c.postureSummary(), now)); known && c.allSourcesRead() {
		all = append(all, gauge{Name: series.PostureScore, Value: float64(score) / 100})
	}

	slices.SortFunc(all, func(a, b gauge) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subject, b.Subject)) })
	c.gauges.Store(&all)
}

// allSourcesRead reports whether every source has been read since the node started. Until then the
// posture score would cover only some checks, and would jump later.
func (c *Collector) allSourcesRead() bool {
	return !slices.ContainsFunc(c.sources, func(s *source) bool { return s.unread.GetCause() == causePending })
}
