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
	// trendMonths is how many months the chart of posture scores shows, including the summary's
	// month.
	trendMonths = 6
	// maxConditionAge is how old a machine's last condition may be at the end of the period and
	// still count.
	maxConditionAge = 2 * day
)

// month holds everything that one summary shows. newMonth sets the period, the language and the
// names, and readHistory adds the figures.
type month struct {
	report.Language
	// from and to are the start and the end of the period. now is when the summary is made.
	from, to, now time.Time
	// customerCode is empty unless the summary is about a single customer.
	customerCode, customerName, providerName string
	logo                                     []byte
	logoType                                 string
	// target is the agreed availability, in percent.
	target float64

	// machines are sorted by name.
	machines []*machine
	// recorded has the times at which at least one controller recorded history.
	recorded []history.Span
	// withheldCount is the number of selected machines that the reader may not see.
	withheldCount int
	// days has the uptime of the always-on machines for each day that has begun, and total is the
	// sum of the days.
	days  []uptime
	total uptime
	// earlierScores has the mean posture score at the end of each earlier month, oldest first. A
	// month without a score is NaN.
	earlierScores []float64
	incidents     []incident
	// work counts the work done, by kind.
	work map[string]int
	// incidentsTruncated is true if the history has left out some incidents.
	incidentsTruncated bool
	// due is nil unless the summary was requested for one customer.
	due *dueList
	// tickets is nil if the help desk did not answer.
	tickets *deskv1.TicketCounts
}

// machine is the history of one machine during the time in which it belonged to one customer.
type machine struct {
	history.Key
	history.Row
	uptime
	// conditions are daily records of the machine's updates, posture, disks and backups, oldest
	// first.
	conditions []*report.Condition
	// presentAtEnd is true if the machine was still monitored at the end of the period.
	presentAtEnd bool
	// lastCondition is the machine's condition at the end of the period, or nil if that is unknown.
	lastCondition *report.Condition
	// backedUpElsewhere is true if the machine is tagged as backed up in another way, either today
	// or at the end of the period.
	backedUpElsewhere bool
}

// uptime holds the seconds spent in each history.State.
type uptime [history.Maintenance + 1]int64

// measuredSeconds returns the time that counts for the availability.
func (u uptime) measuredSeconds() int64 { return u[history.Up] + u[history.Down] }

// availability returns the share of the measured time that was up, in percent. It is NaN if nothing
// was measured.
func (u uptime) availability() float64 {
	return 100 * float64(u[history.Up]) / float64(u.measuredSeconds())
}

// worstAvailability returns the availability if all unknown time is counted as downtime.
func (u uptime) worstAvailability() float64 {
	return 100 * float64(u[history.Up]) / float64(u.measuredSeconds()+u[history.Unknown])
}

// addSpans adds the parts of the spans that lie between from and to, which are Unix seconds.
func (u *uptime) addSpans(spans []history.Span, from, to int64) {
	for _, s := range spans {
		u[min(s.State, history.Maintenance)] += max(0, min(s.To, to)-max(s.From, from))
	}
}

// incident is an incident of one machine, or the combined incidents of machines that shared a
// grouped alert.
type incident struct {
	history.Incident
	machineNames []string
}

// readHistory reads the selected machines' history for the period, and computes the figures.
func (m *month) readHistory(ctx context.Context, h *history.History, sel *selection) error {
	from := m.from.Unix()
	to := m.to.Unix()
	found := map[history.Key]*machine{}
	m.work = map[string]int{}

	err := h.Read(ctx, m.from, m.to, sel.admitRow, func(historyDay *history.Day) {
		m.recorded = appendClipped(m.recorded, historyDay.Watched, from, to)
		for k, r := range historyDay.Rows {
			if found[k] == nil {
				found[k] = &machine{Key: k}
			}
			m.addRow(found[k], r)
		}
	})
	if err != nil {
		return err
	}

	m.withheldCount = len(sel.withheldNodes)
	for _, d := range found {
		// Use the machine's current name and tags, so that tagging it as a desktop also corrects
		// past reports.
		if listed := sel.roster.Machine(d.Node); listed != nil && identity.CustomerCode(listed.GetCustomer()) == d.Customer {
			d.Name = listed.GetName()
			d.Site = listed.GetSite()
			d.Kind = history.KindOf(listed)
			d.backedUpElsewhere = fleet.IsBackedUpElsewhere(listed)
		}
		m.finishMachine(d)
		if len(d.Spans)+len(d.Incidents) > 0 {
			m.machines = append(m.machines, d)
		}
	}

	slices.SortFunc(m.machines, func(a, b *machine) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Customer, b.Customer), cmp.Compare(a.Node, b.Node))
	})
	m.computeTotals()
	return m.readTrend(ctx, h, sel)
}

// appendClipped appends to spans the parts of more that lie between from and to.
func appendClipped(spans, more []history.Span, from, to int64) []history.Span {
	for _, s := range more {
		spans = history.Extend(spans, history.Span{From: max(s.From, from), To: min(s.To, to), State: s.State})
	}
	return spans
}

// addRow adds one day of a machine's history to d and to the month's counts.
func (m *month) addRow(d *machine, r *history.Row) {
	from := m.from.Unix()
	to := m.to.Unix()
	// Named is the time at which the row's name, site and kind applied, so the latest ones win.
	if r.Name != "" && (d.Name == "" || r.Named > d.Named) {
		d.Name = r.Name
		d.Site = r.Site
		d.Kind = r.Kind
		d.Named = r.Named
	}

	d.Spans = appendClipped(d.Spans, r.Spans, from, to)
	d.Incidents = append(d.Incidents, r.Incidents...)
	m.incidentsTruncated = m.incidentsTruncated || r.Cut
	// A report that ends now also accepts the condition that was just read for it, which may be
	// dated slightly after the end.
	if c := r.Condition; c != nil && (c.Time <= to || m.now.Sub(m.to) < time.Minute) {
		d.conditions = append(d.conditions, c)
	}

	for kind, counts := range r.Work {
		for start, n := range counts {
			if from <= start && start < to {
				m.work[kind] += n
			}
		}
	}
}

// finishMachine completes d after all its days have been added. It limits the incidents to the
// period, fills in the unknown time, and finds the machine's condition at the end.
func (m *month) finishMachine(d *machine) {
	from := m.from.Unix()
	to := m.to.Unix()

	// Drop the incidents outside the period, and those that only mean that a desktop or laptop was
	// switched off.
	d.Incidents = slices.DeleteFunc(history.MergeIncidents(d.Incidents), func(in history.Incident) bool {
		switchedOff := d.Kind == history.Workplace && (in.Rule == "MachineDown" || in.Rule == "DeviceDown")
		firedLater := in.Fired > to || in.Fired == to && m.to.Before(m.now)
		return firedLater || in.Until < from || switchedOff
	})

	// Show each incident as it was at the end of a past period, without a later end or
	// acknowledgement.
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

	// Assume that the machine existed, in an unknown state, during each gap in the record that
	// touches its own spans.
	first := d.Spans[0].From
	last := d.Spans[len(d.Spans)-1].To
	d.Spans = history.Overlay(d.Spans, slices.DeleteFunc(m.recordingGaps(), func(gap history.Span) bool { return gap.To < first || gap.From > last }))
	d.addSpans(d.Spans, from, to)

	d.presentAtEnd = d.Spans[len(d.Spans)-1].To == to
	if n := len(d.conditions); d.presentAtEnd && n > 0 && d.conditions[n-1].Time >= m.to.Add(-maxConditionAge).Unix() {
		d.lastCondition = d.conditions[n-1]
		d.backedUpElsewhere = d.backedUpElsewhere || d.lastCondition.BackedUpElsewhere
	}
}

// recordingGaps returns the times within the period at which no controller recorded history. Their
// state is history.Unknown.
func (m *month) recordingGaps() (out []history.Span) {
	gapStart := m.from.Unix()
	for _, s := range m.recorded {
		out = history.Extend(out, history.Span{From: gapStart, To: s.From})
		gapStart = s.To
	}
	return history.Extend(out, history.Span{From: gapStart, To: m.to.Unix()})
}

// computeTotals sets m.days, m.total and m.incidents from the machines.
func (m *month) computeTotals() {
	for start := m.from; start.Before(m.to); start = start.AddDate(0, 0, 1) {
		var u uptime
		for _, d := range m.machinesOfKind(history.AlwaysOn) {
			u.addSpans(d.Spans, start.Unix(), start.AddDate(0, 0, 1).Unix())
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

	// Combine the overlapping incidents that belong to one grouped alert. indexByGroup maps that
	// alert's ID to its latest incident in m.incidents.
	indexByGroup := map[string]int{}
	for _, in := range all {
		// An incident stands alone if it has no group, is the first of its group, or began after
		// the group's latest incident had ended.
		i, known := indexByGroup[in.Group]
		if in.Group == "" || !known || m.incidents[i].Until < in.Fired {
			indexByGroup[in.Group] = len(m.incidents)
			m.incidents = append(m.incidents, in)
			continue
		}
		shared := &m.incidents[i]
		shared.machineNames = append(shared.machineNames, in.machineNames...)
		shared.Until = max(shared.Until, in.Until)
		shared.Ended = shared.Ended && in.Ended
		shared.Removed = shared.Removed && in.Removed
		shared.Acknowledged = cmp.Or(shared.Acknowledged, in.Acknowledged)
	}
}

// readTrend sets m.earlierScores from the conditions on the last day of each earlier month.
func (m *month) readTrend(ctx context.Context, h *history.History, sel *selection) error {
	for monthsBack := trendMonths - 2; monthsBack >= 0; monthsBack-- {
		end := m.from.AddDate(0, -monthsBack, 0)
		lastConditions := map[history.Key]*report.Condition{}
		err := h.Read(ctx, end.Add(-day), end, sel.admitRow, func(historyDay *history.Day) {
			for k, r := range historyDay.Rows {
				if r.Condition != nil && r.Condition.Time <= end.Unix() {
					lastConditions[k] = r.Condition
				}
			}
		})
		if err != nil {
			return err
		}
		m.earlierScores = append(m.earlierScores, meanScore(slices.Collect(maps.Values(lastConditions))))
	}
	return nil
}

// meanScore returns the mean posture score, rounded down, or NaN if no condition has a score.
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

func (m *month) machinesWhere(matches func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(m.machines), func(d *machine) bool { return !matches(d) })
}

func (m *month) machinesOfKind(k history.Kind) []*machine {
	return m.machinesWhere(func(d *machine) bool { return d.Kind == k && len(d.Spans) > 0 })
}

// computersWhere returns the computers whose condition at the end of the period matches. A computer
// is a machine with an agent that was present at the end. matches gets nil for an unknown
// condition.
func (m *month) computersWhere(matches func(*report.Condition) bool) []*machine {
	return m.machinesWhere(func(d *machine) bool { return d.presentAtEnd && d.hasAgent() && matches(d.lastCondition) })
}

// finalScore returns the mean posture score at the end of the period, or NaN if there is none.
func (m *month) finalScore() float64 {
	var all []*report.Condition
	for _, d := range m.machines {
		all = append(all, d.lastCondition)
	}
	return meanScore(all)
}

// maintenanceSpans returns the times at which any of the machines was in maintenance.
func (m *month) maintenanceSpans() (out []history.Span) {
	for _, d := range m.machines {
		if d.uptime[history.Maintenance] > 0 {
			out = history.Overlay(out, slices.DeleteFunc(slices.Clone(d.Spans), func(s history.Span) bool { return s.State != history.Maintenance }))
		}
	}
	return out
}
