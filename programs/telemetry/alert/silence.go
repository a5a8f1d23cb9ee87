package alert

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/recurring"
)

const (
	// maxAftermath is the longest that an alert is held back after a maintenance
	// window. Without a bound, nightly windows would defeat "for: 2d".
	maxAftermath = time.Hour
	// controllerLag is how much later than another a controller may see an alert begin.
	controllerLag = 2 * time.Minute
)

// silence is a silence, an acknowledgement or a maintenance window.
type silence struct {
	*fleetv1.Silence
	document   *fleetv1.Document
	scope      fleet.Scope     // its author's
	machines   map[string]bool // with the IDs of the sources whose own rows it names
	start, end int64
	recurrence *recurring.Window // nil unless it is one time of a recurring window
}

// readSilences reads the roster's silences. Windows that it no longer has are kept
// for a while as ended, since they still hold alerts back.
func (m *mesh) readSilences(windowsBefore []silence, now time.Time) {
	m.silences = map[string][]silence{}
	present := map[string]bool{}
	recurred := map[string]silence{}
	for _, w := range windowsBefore {
		if w.recurrence != nil {
			recurred[w.document.GetName()] = w
		}
	}
	for _, d := range m.OfKind(fleet.SilenceDocument) {
		s := silence{Silence: &fleetv1.Silence{}, document: d, scope: m.ScopeOf(d.GetAuthor())}
		if proto.Unmarshal(d.GetBody(), s.Silence) != nil {
			continue // it silences nothing
		}
		// The author's clock may be ahead of this one.
		s.start = cmp.Or(s.GetStart(), min(d.GetTime(), now.UnixMilli()))
		s.end = s.GetEnd()
		if s.GetKind() != fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE {
			m.silences[s.GetAlert()] = append(m.silences[s.GetAlert()], s)
			continue
		}
		s.machines = map[string]bool{}
		for _, id := range s.GetMachines() {
			s.machines[id] = true
			if m.Machine(id).GetPolled().GetIsSource() {
				s.machines[fleet.SourceOf(id)] = true
			}
		}
		present[d.GetName()] = true
		if s.GetEvery() != "" {
			m.enterRecurring(s, recurred[d.GetName()], now)
		} else {
			m.windows = append(m.windows, s)
		}
	}
	for _, w := range windowsBefore {
		if !present[w.document.GetName()] {
			w.end = min(w.end, now.UnixMilli())
			m.windows = append(m.windows, w)
		}
	}
	m.windows = slices.DeleteFunc(m.windows, func(w silence) bool {
		return w.end <= w.start || w.end < now.Add(-maxAftermath).UnixMilli()
	})
}

// enterRecurring enters the last and the next time of a window. before is what the previous
// mesh had of it, or zero.
func (m *mesh) enterRecurring(s, before silence, now time.Time) {
	s.recurrence = before.recurrence
	if !proto.Equal(s.document, before.document) {
		var err error
		if s.recurrence, err = recurring.Read(s.Silence, time.UnixMilli(s.start)); err != nil {
			return // it silences nothing
		}
	}
	last, next := s.recurrence.Around(now)
	for _, p := range []recurring.Period{last, next} {
		if !p.Start.IsZero() {
			s.start, s.end = p.Start.UnixMilli(), p.End.UnixMilli()
			m.windows = append(m.windows, s)
		}
	}
	if !next.Start.IsZero() && (m.windowsDue.IsZero() || next.Start.Before(m.windowsDue)) {
		m.windowsDue = next.Start
	}
}

func (m *mesh) silencesDiffer(before *mesh) bool {
	same := func(a, b *fleetv1.Document) bool { return proto.Equal(a, b) }
	return !slices.EqualFunc(m.OfKind(fleet.SilenceDocument), before.OfKind(fleet.SilenceDocument), same)
}

func (s silence) active(now time.Time) bool {
	return s.start <= now.UnixMilli() && now.UnixMilli() < s.end
}

// holdsFor reports whether the author of a silence or an acknowledgement may sign it for a machine.
func (s silence) holdsFor(m *fleetv1.Machine) bool {
	if m.GetRole() == rowRole {
		return s.scope.MaySilenceRow(m.GetCustomer(), s.Silence, s.document.GetTime())
	}
	return s.scope.MaySilence(m.GetId(), m.GetCustomer(), s.Silence, s.document.GetTime())
}

// covers reports whether a maintenance window is for a machine.
func (s silence) covers(m *fleetv1.Machine) bool {
	return m.GetRole() != rowRole && s.scope.Operates(m.GetId()) && (len(s.machines)+len(s.GetTags())+len(s.GetSites())+len(s.GetCustomers()) == 0 ||
		s.machines[m.GetId()] || s.machines[fleet.SourceOf(m.GetId())] || fleet.GroupsOf(s).Match(m.GetTags(), m.GetSite(), m.GetCustomer()))
}

// maintenanceEnd is the latest end, past or future, of a machine's windows that
// have begun; zero if there are none.
func (m *mesh) maintenanceEnd(machine *fleetv1.Machine, now time.Time) time.Time {
	var end time.Time
	for _, w := range m.windows {
		if w.start <= now.UnixMilli() && w.covers(machine) {
			end = later(end, time.UnixMilli(w.end))
		}
	}
	return end
}

// longestSilence finds what keeps an alert quiet for one of its machines, or zero.
func (m *mesh) longestSilence(id string, machine *fleetv1.Machine, now time.Time) silence {
	var best silence
	for _, s := range m.silences[id] {
		isActiveSilence := s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_SILENCE && s.active(now)
		if isActiveSilence && s.end > best.end && s.holdsFor(machine) {
			best = s
		}
	}
	for _, w := range m.windows {
		if w.active(now) && w.end > best.end && w.covers(machine) {
			best = w
		}
	}
	return best
}

// acknowledges reports whether s is an acknowledgement of this firing, not of an
// earlier one with the same id.
func (s silence) acknowledges(p period, now time.Time) bool {
	signed := time.UnixMilli(s.document.GetTime())
	since := time.UnixMilli(cmp.Or(s.GetSince(), s.document.GetTime()))
	return s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT &&
		(s.end == 0 || now.UnixMilli() < s.end) &&
		!since.Before(p.PreviousEnd) && !p.Since.After(later(signed, since.Add(controllerLag)))
}

// markSilenced says in an alert who has acknowledged or silenced it. Either has to
// hold for all of its machines.
func (m *mesh) markSilenced(a *fleetv1.Alert, p period, now time.Time, machines ...*fleetv1.Machine) {
	for _, s := range m.silences[a.GetId()] {
		if s.acknowledges(p, now) && !slices.ContainsFunc(machines, func(each *fleetv1.Machine) bool { return !s.holdsFor(each) }) {
			a.AcknowledgedBy = s.document.GetAuthor()
			a.Reason = s.GetReason()
		}
	}
	var shortest silence
	for i, machine := range machines {
		if s := m.longestSilence(a.GetId(), machine, now); i == 0 || s.end < shortest.end {
			shortest = s
		}
	}
	if shortest.end != 0 {
		a.SilencedUntil = shortest.end
		a.SilencedBy = shortest.document.GetAuthor()
		a.Reason = shortest.GetReason()
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
