package history

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"warren/fleet/report"
)

// Day is the history of one day in UTC. The exported fields of Day and of the types below are the
// format of the files. All times are Unix seconds.
type Day struct {
	// Watched lists the times at which any controller was recording. If a machine has no span at
	// such a time, it was not in the mesh, or did not belong to that row's customer.
	Watched []Span
	Rows    map[Key]*Row
}

// Key identifies a row by a machine's ID and its customer's code. Customer is empty for a machine
// without a customer.
type Key struct{ Node, Customer string }

// Row is the history of one machine on one day.
type Row struct {
	Name string `json:"name"`
	Site string `json:"site,omitempty"`
	Kind Kind   `json:"kind,omitempty"`
	// Named is the time at which the machine had this Name, Site and Kind. In a merge, the later
	// wins.
	Named int64 `json:"named"`
	// Spans are in order and do not overlap.
	Spans []Span `json:"spans,omitempty"`
	// Incidents lists the incidents that were open at some time of the day. Cut is set if there
	// were more than maxIncidents, so that some are missing.
	Incidents []Incident `json:"incidents,omitempty"`
	Cut       bool       `json:"cut,omitempty"`
	// Condition is the last condition that was noted on the day.
	Condition *report.Condition `json:"condition,omitempty"`
	// Work counts the work done on the machine, by kind of work and then by the start of the
	// quarter of an hour.
	Work map[string]map[int64]int `json:"work,omitempty"`
}

// Kind says what a machine's absence means.
type Kind string

// The kinds of machine. Only an AlwaysOn machine is expected to be up at all times.
const (
	AlwaysOn Kind = ""
	// Workplace is a machine that people switch off in normal use; see fleet.IsWorkplace.
	Workplace Kind = "workplace"
	// Unmeasured is a sensor, or the source of a device set. It has only incidents.
	Unmeasured Kind = "unmeasured"
)

// Span is a period that a machine spent in one state. It includes From and excludes To.
type Span struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	State State `json:"state,omitempty"`
}

// State is a machine's availability. Where two spans overlap, the higher state wins.
type State uint8

// The states.
const (
	Unknown State = iota
	Down
	// Off is a desktop or laptop that sleeps, or a virtual machine that somebody has stopped.
	Off
	Up
	Maintenance
)

// Incident is one firing of an alert for one machine. It does not keep the alert's text, because
// that may name other machines.
type Incident struct {
	Rule string `json:"rule"`
	// Thing is the mount, service or other part that the alert is about.
	Thing    string `json:"thing,omitempty"`
	Severity string `json:"severity"`
	// Group is the ID of the grouped alert, if the machine shared one alert with other machines.
	Group string `json:"group,omitempty"`
	Fired int64  `json:"fired"`
	// Until is the incident's end if Ended is set, and otherwise the time when it was last seen
	// firing.
	Until int64 `json:"until"`
	Ended bool  `json:"ended,omitempty"`
	// Removed is set if the incident ended because its machine or thing was removed, or its rule
	// was switched off.
	Removed bool `json:"removed,omitempty"`
	// Accepted is set if the incident ended because somebody accepted the risk. Removed is then set
	// too.
	Accepted       bool   `json:"accepted,omitempty"`
	Acknowledged   int64  `json:"acknowledged,omitempty"`
	AcknowledgedBy string `json:"acknowledged_by,omitempty"`
}

// The limits of one row. If a machine changes state more often than maxSpans allows, the rest of
// its day is Unknown.
const maxSpans, maxIncidents = 500, 200

// ensureRow returns the row with key k, and adds an empty one if there is none.
func (d *Day) ensureRow(k Key) *Row {
	if d.Rows == nil {
		d.Rows = map[Key]*Row{}
	}
	if d.Rows[k] == nil {
		d.Rows[k] = &Row{}
	}
	return d.Rows[k]
}

// merge adds the rows of other for which wanted returns true, or all rows if wanted is nil.
// Afterwards, changing one of the two days does not affect the other.
func (d *Day) merge(other *Day, wanted func(Key) bool) {
	if other == nil {
		return
	}

	d.Watched = Overlay(d.Watched, other.Watched)
	for k, r := range other.Rows {
		if wanted == nil || wanted(k) {
			d.ensureRow(k).merge(r)
		}
	}
}

// merge adds the contents of other to r, within the limits of a row.
func (r *Row) merge(other *Row) {
	// The later name, site and kind win. The name breaks a tie, so that the order of merging does
	// not matter.
	if cmp.Or(cmp.Compare(other.Named, r.Named), cmp.Compare(other.Name, r.Name)) > 0 {
		r.Name = other.Name
		r.Site = other.Site
		r.Kind = other.Kind
		r.Named = other.Named
	}

	// If there are too many spans, replace the surplus by one span in the state Unknown.
	if r.Spans = Overlay(r.Spans, other.Spans); len(r.Spans) > maxSpans {
		r.Spans = append(r.Spans[:maxSpans-1], Span{From: r.Spans[maxSpans-1].From, To: r.Spans[len(r.Spans)-1].To})
	}

	r.Incidents = MergeIncidents(slices.Concat(r.Incidents, other.Incidents))
	r.Cut = r.Cut || other.Cut || len(r.Incidents) > maxIncidents
	r.Incidents = r.Incidents[:min(len(r.Incidents), maxIncidents)]

	if other.Condition != nil && (r.Condition == nil || other.Condition.Time >= r.Condition.Time) {
		r.Condition = other.Condition
	}

	// Controllers count the same work but date it a little differently, so the counts are not
	// added: the higher total wins.
	for kind, counts := range other.Work {
		if sumCounts(counts) > sumCounts(r.Work[kind]) {
			if r.Work == nil {
				r.Work = map[string]map[int64]int{}
			}
			r.Work[kind] = maps.Clone(counts)
		}
	}
}

func sumCounts(counts map[int64]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// Extend appends s to spans, or lengthens the last span if s continues it in the same state. s must
// not begin before the last span ends. An empty s is ignored.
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

// Overlay returns a new list of spans that covers all the time that a or b covers. Where both cover
// a time, the higher state wins.
func Overlay(a, b []Span) (out []Span) {
	for at := int64(math.MinInt64); ; {
		// Find the piece from at to the next start or end of a span in either list.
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

// MergeIncidents combines those incidents of one machine that have the same rule and thing and
// overlap in time. The earliest end wins, since a controller that was away sees the end late.
// MergeIncidents reorders and overwrites its argument.
func MergeIncidents(incidents []Incident) []Incident {
	slices.SortFunc(incidents, func(a, b Incident) int {
		return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.Thing, b.Thing), cmp.Compare(a.Fired, b.Fired), cmp.Compare(b.Until, a.Until))
	})

	out := incidents[:0]
	for _, next := range incidents {
		if n := len(out); n == 0 || !out[n-1].mergeIfSame(next) {
			out = append(out, next)
		}
	}
	return out
}

// mergeIfSame merges next into i if both describe the same incident, and reports whether they do.
// next must not have fired before i.
func (i *Incident) mergeIfSame(next Incident) bool {
	if i.Rule != next.Rule || i.Thing != next.Thing || next.Fired > i.Until {
		return false
	}

	// A known end wins over an open incident, and the earlier of two ends wins. If both are open,
	// the later sighting wins.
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
