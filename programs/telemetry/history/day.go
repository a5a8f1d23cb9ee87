package history

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"warren/fleet/report"
)

// Day is what is known of one day in UTC. Its exported fields, here and below, are the format of
// the files. Times are Unix seconds.
type Day struct {
	// Watched is when any controller recorded. A machine without a span at such a time was not
	// there, or not that customer's.
	Watched []Span
	Rows    map[Key]*Row
}

// Key is a machine's ID, and the code of its customer or none.
type Key struct{ Node, Customer string }

// Row is one machine on one day.
type Row struct {
	Name string `json:"name"`
	Site string `json:"site,omitempty"`
	Kind Kind   `json:"kind,omitempty"`
	// Named is when it had that name, site and kind.
	Named int64 `json:"named"`
	// Spans are in order and do not overlap.
	Spans []Span `json:"spans,omitempty"`
	// Incidents lists the incidents that were open at some time of the day. Cut is set if there were
	// more.
	Incidents []Incident `json:"incidents,omitempty"`
	Cut       bool       `json:"cut,omitempty"`
	// Condition is the day's last.
	Condition *report.Condition `json:"condition,omitempty"`
	// Work has, for each kind, how much was done in each quarter of an hour.
	Work map[string]map[int64]int `json:"work,omitempty"`
}

// Kind says what a machine's absence means.
type Kind string

// The kinds. Only a machine of the first is expected to be up at all times.
const (
	AlwaysOn Kind = ""
	// Workplace is what fleet.IsWorkplace holds for.
	Workplace Kind = "workplace"
	// Unmeasured is a sensor, or the source of a device set. It has only incidents.
	Unmeasured Kind = "unmeasured"
)

// Span is a time in one state, without To itself.
type Span struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	State State `json:"state,omitempty"`
}

// State is how a machine was. Of two, the higher counts.
type State uint8

// The states.
const (
	Unknown State = iota
	Down
	// Off is a desk or laptop that sleeps, or a virtual machine that somebody has stopped.
	Off
	Up
	Maintenance
)

// Incident is one firing of an alert for one machine. It has no text of the alert, which may
// name other machines.
type Incident struct {
	Rule     string `json:"rule"`
	Thing    string `json:"thing,omitempty"`
	Severity string `json:"severity"`
	// Group is the id of the alert that it shared with other machines.
	Group string `json:"group,omitempty"`
	Fired int64  `json:"fired"`
	// Until is its end if it has Ended, and else when it was last seen to fire.
	Until int64 `json:"until"`
	Ended bool  `json:"ended,omitempty"`
	// Removed tells that it ended because its machine or thing left, or its rule was switched off.
	Removed bool `json:"removed,omitempty"`
	// Accepted tells that it ended because somebody accepted the risk. Removed is then set too.
	Accepted       bool   `json:"accepted,omitempty"`
	Acknowledged   int64  `json:"acknowledged,omitempty"`
	AcknowledgedBy string `json:"acknowledged_by,omitempty"`
}

// The bounds of a row. The rest of a day with more changes of state is unknown.
const maxSpans, maxIncidents = 500, 200

func (d *Day) row(k Key) *Row {
	if d.Rows == nil {
		d.Rows = map[Key]*Row{}
	}
	if d.Rows[k] == nil {
		d.Rows[k] = &Row{}
	}
	return d.Rows[k]
}

// merge adds the rows of other that are wanted, or all where wanted is nil. The two share nothing
// afterwards that either changes.
func (d *Day) merge(other *Day, wanted func(Key) bool) {
	if other == nil {
		return
	}
	d.Watched = Overlay(d.Watched, other.Watched)
	for k, r := range other.Rows {
		if wanted == nil || wanted(k) {
			d.row(k).merge(r)
		}
	}
}

func (r *Row) merge(other *Row) {
	if cmp.Or(cmp.Compare(other.Named, r.Named), cmp.Compare(other.Name, r.Name)) > 0 {
		r.Name = other.Name
		r.Site = other.Site
		r.Kind = other.Kind
		r.Named = other.Named
	}
	if r.Spans = Overlay(r.Spans, other.Spans); len(r.Spans) > maxSpans {
		r.Spans = append(r.Spans[:maxSpans-1], Span{From: r.Spans[maxSpans-1].From, To: r.Spans[len(r.Spans)-1].To})
	}
	r.Incidents = MergeIncidents(slices.Concat(r.Incidents, other.Incidents))
	r.Cut = r.Cut || other.Cut || len(r.Incidents) > maxIncidents
	r.Incidents = r.Incidents[:min(len(r.Incidents), maxIncidents)]
	if other.Condition != nil && (r.Condition == nil || other.Condition.Time >= r.Condition.Time) {
		r.Condition = other.Condition
	}
	// Controllers count the same work and date it a little differently, so the fuller count wins.
	for kind, counts := range other.Work {
		if total(counts) > total(r.Work[kind]) {
			if r.Work == nil {
				r.Work = map[string]map[int64]int{}
			}
			r.Work[kind] = maps.Clone(counts)
		}
	}
}

func total(counts map[int64]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// Extend appends a span that begins no earlier than the last one ends.
func Extend(spans []Span, s Span) []Span {
	switch last := len(spans) - 1; {
	case s.From >= s.To:
	case last >= 0 && spans[last].To == s.From && spans[last].State == s.State:
		spans[last].To = s.To
	default:
		spans = append(spans, s)
	}
	return spans
}

// Overlay is a new list that covers what either covers, in the higher state.
func Overlay(a, b []Span) (out []Span) {
	for at := int64(math.MinInt64); ; {
		piece := Span{From: at, To: math.MaxInt64}
		covered := false
		for _, list := range [...]*[]Span{&a, &b} {
			for len(*list) > 0 && (*list)[0].To <= at {
				*list = (*list)[1:]
			}
			switch {
			case len(*list) == 0:
			case (*list)[0].From > at:
				piece.To = min(piece.To, (*list)[0].From)
			default:
				piece.To = min(piece.To, (*list)[0].To)
				piece.State = max(piece.State, (*list)[0].State)
				covered = true
			}
		}
		if len(a)+len(b) == 0 {
			return out
		}
		at = piece.To
		if covered {
			out = Extend(out, piece)
		}
	}
}

// MergeIncidents makes one of those of a machine that have the same rule and thing and overlap.
// The earliest end counts, since a controller that was away sees it late. It reorders all.
func MergeIncidents(all []Incident) []Incident {
	slices.SortFunc(all, func(a, b Incident) int {
		return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.Thing, b.Thing), cmp.Compare(a.Fired, b.Fired), cmp.Compare(b.Until, a.Until))
	})
	out := all[:0]
	for _, next := range all {
		if n := len(out); n == 0 || !out[n-1].absorb(next) {
			out = append(out, next)
		}
	}
	return out
}

// absorb takes in an incident that fired no earlier, if that is the same one.
func (i *Incident) absorb(next Incident) bool {
	if i.Rule != next.Rule || i.Thing != next.Thing || next.Fired > i.Until {
		return false
	}
	switch {
	case next.Ended && (!i.Ended || next.Until < i.Until):
		i.Until = next.Until
		i.Ended = true
		i.Removed = next.Removed
		i.Accepted = next.Accepted
	case !i.Ended:
		i.Until = max(i.Until, next.Until)
	}
	if next.Acknowledged != 0 && (i.Acknowledged == 0 || next.Acknowledged < i.Acknowledged) {
		i.Acknowledged = next.Acknowledged
		i.AcknowledgedBy = next.AcknowledgedBy
	}
	i.Severity, i.Group = min(i.Severity, next.Severity), max(i.Group, next.Group) // "critical" sorts before "warning"
	return true
}
