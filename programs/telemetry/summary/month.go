package summary

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	"warren/fleet"
	"warren/fleet/report"
	"warren/mesh/identity"
	"warren/programs/telemetry/history"
)

const (
	day = 24 * time.Hour
	// trendMonths is how many months the trend of the posture shows, this one included.
	trendMonths = 6
	// maxAge is how long before a period's end a condition may be read and still count for it.
	maxAge = 2 * day
)

// month is the subject of a summary, and after read its figures.
type month struct {
	report.Language
	from, to, now            time.Time
	code, customer, provider string
	logo                     []byte
	logoType                 string
	// target is in percent.
	target float64

	// machines are by name. watched is when any controller recorded.
	machines []*machine
	watched  []history.Span
	withheld int
	// days has each day that has begun, and total their sum, both of the machines that are always on.
	days  []uptime
	total uptime
	// earlier has the mean posture score at the ends of the months before; NaN where there is none.
	earlier   []float64
	incidents []incident
	work      map[string]int
	cut       bool
	// due is nil unless the summary was asked for one customer.
	due *dueList
	// tickets is nil where the help desk has not answered.
	tickets *deskv1.TicketCounts
}

// machine is one machine for the time in which it was one customer's.
type machine struct {
	history.Key
	history.Row
	uptime
	conditions []*report.Condition
	// present tells that it was still there at the end, and last is its condition then, or nil.
	present bool
	last    *report.Condition
	// backedUpElsewhere tells that its tags say so today, or did at the end.
	backedUpElsewhere bool
}

// uptime has seconds by state.
type uptime [history.Maintenance + 1]int64

// measured is the time that counts for availability.
func (u uptime) measured() int64 { return u[history.Up] + u[history.Down] }

// percent is NaN where nothing was measured.
func (u uptime) percent() float64 { return 100 * float64(u[history.Up]) / float64(u.measured()) }

// worst is the availability if all unknown time was downtime.
func (u uptime) worst() float64 {
	return 100 * float64(u[history.Up]) / float64(u.measured()+u[history.Unknown])
}

func (u *uptime) add(spans []history.Span, from, to int64) {
	for _, s := range spans {
		u[min(s.State, history.Maintenance)] += max(0, min(s.To, to)-max(s.From, from))
	}
}

// incident is one of a machine, or those of machines that shared an alert.
type incident struct {
	history.Incident
	machines []string
}

func (m *month) read(ctx context.Context, h *history.History, sel *selection) error {
	from := m.from.Unix()
	to := m.to.Unix()
	found := map[history.Key]*machine{}
	m.work = map[string]int{}
	err := h.Read(ctx, m.from, m.to, sel.wants, func(d *history.Day) {
		m.watched = within(m.watched, d.Watched, from, to)
		for k, r := range d.Rows {
			if found[k] == nil {
				found[k] = &machine{Key: k}
			}
			m.take(found[k], r)
		}
	})
	if err != nil {
		return err
	}
	m.withheld = len(sel.withheld)
	for _, d := range found {
		// Today's name and tags count, so that tagging a desk also mends past reports.
		if listed := sel.roster.Machine(d.Node); listed != nil && identity.CustomerCode(listed.GetCustomer()) == d.Customer {
			d.Name = listed.GetName()
			d.Site = listed.GetSite()
			d.Kind = history.KindOf(listed)
			d.backedUpElsewhere = fleet.IsBackedUpElsewhere(listed)
		}
		m.settle(d)
		if len(d.Spans)+len(d.Incidents) > 0 {
			m.machines = append(m.machines, d)
		}
	}
	slices.SortFunc(m.machines, func(a, b *machine) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Customer, b.Customer), cmp.Compare(a.Node, b.Node))
	})
	m.sumUp()
	return m.readTrend(ctx, h, sel)
}

// within appends the parts of more that lie in a period.
func within(spans, more []history.Span, from, to int64) []history.Span {
	for _, s := range more {
		spans = history.Extend(spans, history.Span{From: max(s.From, from), To: min(s.To, to), State: s.State})
	}
	return spans
}

// take adds one day of a machine.
func (m *month) take(d *machine, r *history.Row) {
	from := m.from.Unix()
	to := m.to.Unix()
	if r.Name != "" && (d.Name == "" || r.Named > d.Named) {
		d.Name = r.Name
		d.Site = r.Site
		d.Kind = r.Kind
		d.Named = r.Named
	}
	d.Spans = within(d.Spans, r.Spans, from, to)
	d.Incidents = append(d.Incidents, r.Incidents...)
	m.cut = m.cut || r.Cut
	// A report that ends just now also takes the condition that was read for it.
	if c := r.Condition; c != nil && (c.Time <= to || m.now.Sub(m.to) < time.Minute) {
		d.conditions = append(d.conditions, c)
	}
	for kind, counts := range r.Work {
		for at, n := range counts {
			if from <= at && at < to {
				m.work[kind] += n
			}
		}
	}
}

// settle says how things stood with a machine at the end, and fills in its unknown time.
func (m *month) settle(d *machine) {
	from := m.from.Unix()
	to := m.to.Unix()
	d.Incidents = slices.DeleteFunc(history.MergeIncidents(d.Incidents), func(in history.Incident) bool {
		switchedOff := d.Kind == history.Workplace && (in.Rule == "MachineDown" || in.Rule == "DeviceDown")
		firedLater := in.Fired > to || in.Fired == to && m.to.Before(m.now)
		return firedLater || in.Until < from || switchedOff
	})
	for i := range d.Incidents {
		in := &d.Incidents[i]
		if in.Until > to && m.to.Before(m.now) {
			in.Until = to
			in.Ended = false
			in.Removed = false
			in.Accepted = false
		}
		if in.Acknowledged > to && m.to.Before(m.now) {
			in.Acknowledged = 0
			in.AcknowledgedBy = ""
		}
	}
	if len(d.Spans) == 0 {
		return
	}
	// It is taken to have been there in each gap of the record that touches its own time.
	first := d.Spans[0].From
	last := d.Spans[len(d.Spans)-1].To
	d.Spans = history.Overlay(d.Spans, slices.DeleteFunc(m.gaps(), func(gap history.Span) bool { return gap.To < first || gap.From > last }))
	d.add(d.Spans, from, to)
	d.present = d.Spans[len(d.Spans)-1].To == to
	if n := len(d.conditions); d.present && n > 0 && d.conditions[n-1].Time >= m.to.Add(-maxAge).Unix() {
		d.last = d.conditions[n-1]
		d.backedUpElsewhere = d.backedUpElsewhere || d.last.BackedUpElsewhere
	}
}

// gaps are the times of the period at which no controller recorded.
func (m *month) gaps() (out []history.Span) {
	at := m.from.Unix()
	for _, s := range m.watched {
		out = history.Extend(out, history.Span{From: at, To: s.From})
		at = s.To
	}
	return history.Extend(out, history.Span{From: at, To: m.to.Unix()})
}

func (m *month) sumUp() {
	for start := m.from; start.Before(m.to); start = start.AddDate(0, 0, 1) {
		var u uptime
		for _, d := range m.ofKind(history.AlwaysOn) {
			u.add(d.Spans, start.Unix(), start.AddDate(0, 0, 1).Unix())
		}
		m.days = append(m.days, u)
		for state, seconds := range u {
			m.total[state] += seconds
		}
	}
	var all []incident
	for _, d := range m.machines {
		for _, in := range d.Incidents {
			all = append(all, incident{in, []string{d.Name}})
		}
	}
	slices.SortStableFunc(all, func(a, b incident) int { return cmp.Compare(a.Fired, b.Fired) })
	groups := map[string]int{}
	for _, in := range all {
		i, known := groups[in.Group]
		if in.Group == "" || !known || m.incidents[i].Until < in.Fired {
			groups[in.Group] = len(m.incidents)
			m.incidents = append(m.incidents, in)
			continue
		}
		shared := &m.incidents[i]
		shared.machines = append(shared.machines, in.machines...)
		shared.Until = max(shared.Until, in.Until)
		shared.Ended = shared.Ended && in.Ended
		shared.Removed = shared.Removed && in.Removed
		shared.Acknowledged = cmp.Or(shared.Acknowledged, in.Acknowledged)
	}
}

func (m *month) readTrend(ctx context.Context, h *history.History, sel *selection) error {
	for back := trendMonths - 2; back >= 0; back-- {
		end := m.from.AddDate(0, -back, 0)
		last := map[history.Key]*report.Condition{}
		err := h.Read(ctx, end.Add(-day), end, sel.wants, func(d *history.Day) {
			for k, r := range d.Rows {
				if r.Condition != nil && r.Condition.Time <= end.Unix() {
					last[k] = r.Condition
				}
			}
		})
		if err != nil {
			return err
		}
		m.earlier = append(m.earlier, meanScore(slices.Collect(maps.Values(last))))
	}
	return nil
}

// meanScore is NaN where none has a score.
func meanScore(conditions []*report.Condition) float64 {
	var sum, n float64
	for _, c := range conditions {
		if c != nil && c.Score != nil {
			sum += float64(*c.Score)
			n++
		}
	}
	return math.Floor(sum / n)
}

func (m *month) where(holds func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(m.machines), func(d *machine) bool { return !holds(d) })
}

func (m *month) ofKind(k history.Kind) []*machine {
	return m.where(func(d *machine) bool { return d.Kind == k && len(d.Spans) > 0 })
}

// computers are the machines with an agent that were there at the end, and for whose condition
// then holds is true. The condition is nil where it is unknown.
func (m *month) computers(holds func(*report.Condition) bool) []*machine {
	return m.where(func(d *machine) bool { return d.present && d.hasAgent() && holds(d.last) })
}

func (m *month) score() float64 {
	var all []*report.Condition
	for _, d := range m.machines {
		all = append(all, d.last)
	}
	return meanScore(all)
}

// maintenance are the times at which any of the machines was in maintenance.
func (m *month) maintenance() (out []history.Span) {
	for _, d := range m.machines {
		if d.uptime[history.Maintenance] > 0 {
			out = history.Overlay(out, slices.DeleteFunc(slices.Clone(d.Spans), func(s history.Span) bool { return s.State != history.Maintenance }))
		}
	}
	return out
}
