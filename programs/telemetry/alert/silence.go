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
	// maxDelayAfterWindow is the longest that an alert is held back after a maintenance window.
	// Without a bound, nightly windows would keep a rule with "for: 2d" from ever firing.
	maxDelayAfterWindow = time.Hour
	// maxControllerLag is how much later one controller may see an alert begin than another.
	maxControllerLag = 2 * time.Minute
)

// silence is a silence, an acknowledgement or a maintenance window.
type silence struct {
	*fleetv1.Silence
	document    *fleetv1.Document
	authorScope fleet.Scope
	// machines is the set of IDs that a window names. For a source's row, it also has the source's
	// ID, so that all devices of the source are covered.
	machines map[string]bool
	// start and end are in Unix milliseconds.
	start, end int64
	recurrence *recurring.Window // nil unless this is one occurrence of a recurring window
}

// readSilences fills in m.silences and m.maintenanceWindows from the roster's documents. A previous
// window that the roster lacks is kept for a while as an ended window, since it still holds alerts
// back.
func (m *meshView) readSilences(previousWindows []silence, now time.Time) {
	m.silences = map[string][]silence{}
	windowNames := map[string]bool{}
	previousRecurring := map[string]silence{}
	for _, w := range previousWindows {
		if w.recurrence != nil {
			previousRecurring[w.document.GetName()] = w
		}
	}

	for _, d := range m.DocumentsOfKind(fleet.SilenceDocument) {
		s := silence{Silence: &fleetv1.Silence{}, document: d, authorScope: m.ScopeOf(d.GetAuthor())}
		if proto.Unmarshal(d.GetBody(), s.Silence) != nil {
			continue // an unreadable document silences nothing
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
		windowNames[d.GetName()] = true
		if s.GetEvery() != "" {
			m.addRecurringWindow(s, previousRecurring[d.GetName()], now)
		} else {
			m.maintenanceWindows = append(m.maintenanceWindows, s)
		}
	}

	for _, w := range previousWindows {
		if !windowNames[w.document.GetName()] {
			w.end = min(w.end, now.UnixMilli())
			m.maintenanceWindows = append(m.maintenanceWindows, w)
		}
	}
	m.maintenanceWindows = slices.DeleteFunc(m.maintenanceWindows, func(w silence) bool {
		return w.end <= w.start || w.end < now.Add(-maxDelayAfterWindow).UnixMilli()
	})
}

// addRecurringWindow adds the last and the next occurrence of the recurring window s. previous is
// the same window from the previous mesh, or zero. Its parsed schedule is reused if the document
// has not changed.
func (m *meshView) addRecurringWindow(s, previous silence, now time.Time) {
	s.recurrence = previous.recurrence
	if !proto.Equal(s.document, previous.document) {
		var err error
		if s.recurrence, err = recurring.Parse(s.Silence, time.UnixMilli(s.start)); err != nil {
			return // an unreadable schedule silences nothing
		}
	}

	last, next := s.recurrence.Around(now)
	for _, p := range []recurring.Period{last, next} {
		if !p.Start.IsZero() {
			s.start, s.end = p.Start.UnixMilli(), p.End.UnixMilli()
			m.maintenanceWindows = append(m.maintenanceWindows, s)
		}
	}
	if !next.Start.IsZero() && (m.nextWindowStart.IsZero() || next.Start.Before(m.nextWindowStart)) {
		m.nextWindowStart = next.Start
	}
}

func (m *meshView) silencesDiffer(before *meshView) bool {
	same := func(a, b *fleetv1.Document) bool { return proto.Equal(a, b) }
	return !slices.EqualFunc(m.DocumentsOfKind(fleet.SilenceDocument), before.DocumentsOfKind(fleet.SilenceDocument), same)
}

func (s silence) isActive(now time.Time) bool {
	return s.start <= now.UnixMilli() && now.UnixMilli() < s.end
}

// isAuthorisedFor reports whether the author of a silence or an acknowledgement may sign it for the
// machine m.
func (s silence) isAuthorisedFor(m *fleetv1.Machine) bool {
	if m.GetRole() == rowRole {
		return s.authorScope.MaySilenceRow(m.GetCustomer(), s.Silence, s.document.GetTime())
	}
	return s.authorScope.MaySilence(m.GetId(), m.GetCustomer(), s.Silence, s.document.GetTime())
}

// coversMachine reports whether the maintenance window s applies to m. A window that names no
// machines, tags, sites or customers applies to all machines that its author operates.
func (s silence) coversMachine(m *fleetv1.Machine) bool {
	return m.GetRole() != rowRole && s.authorScope.Operates(m.GetId()) && (len(s.machines)+len(s.GetTags())+len(s.GetSites())+len(s.GetCustomers()) == 0 ||
		s.machines[m.GetId()] || s.machines[fleet.SourceOf(m.GetId())] || fleet.GroupsOf(s).Match(m.GetTags(), m.GetSite(), m.GetCustomer()))
}

// maintenanceEnd returns the latest end, past or future, of the machine's maintenance windows that
// have begun. It returns zero if there are none.
func (m *meshView) maintenanceEnd(machine *fleetv1.Machine, now time.Time) time.Time {
	var end time.Time
	for _, w := range m.maintenanceWindows {
		if w.start <= now.UnixMilli() && w.coversMachine(machine) {
			end = laterOf(end, time.UnixMilli(w.end))
		}
	}
	return end
}

// longestSilence returns the active silence or maintenance window that silences the alert with this
// id longest for the given machine. It returns the zero silence, whose end is 0, if there is none.
func (m *meshView) longestSilence(id string, machine *fleetv1.Machine, now time.Time) silence {
	var best silence
	for _, s := range m.silences[id] {
		isActiveSilence := s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_SILENCE && s.isActive(now)
		if isActiveSilence && s.end > best.end && s.isAuthorisedFor(machine) {
			best = s
		}
	}

	for _, w := range m.maintenanceWindows {
		if w.isActive(now) && w.end > best.end && w.coversMachine(machine) {
			best = w
		}
	}
	return best
}

// acknowledgesPeriod reports whether s is an acknowledgement of the firing p, and not of an earlier
// firing of the same alert.
//
// The acknowledgement must not have expired, and the start that it names must not lie before the
// end of the previous firing. Also, p must have begun by the time of signing, or within
// maxControllerLag of the named start.
func (s silence) acknowledgesPeriod(p period, now time.Time) bool {
	signed := time.UnixMilli(s.document.GetTime())
	since := time.UnixMilli(cmp.Or(s.GetSince(), s.document.GetTime()))
	return s.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT &&
		(s.end == 0 || now.UnixMilli() < s.end) &&
		!since.Before(p.PreviousEnd) && !p.Since.After(laterOf(signed, since.Add(maxControllerLag)))
}

// markSilenced records in an alert who has acknowledged or silenced it. An acknowledgement or a
// silence counts only if it applies to all of the alert's machines.
func (m *meshView) markSilenced(a *fleetv1.Alert, p period, now time.Time, machines ...*fleetv1.Machine) {
	for _, s := range m.silences[a.GetId()] {
		if s.acknowledgesPeriod(p, now) && !slices.ContainsFunc(machines, func(machine *fleetv1.Machine) bool { return !s.isAuthorisedFor(machine) }) {
			a.AcknowledgedBy = s.document.GetAuthor()
			a.Reason = s.GetReason()
		}
	}

	// The alert is silenced until the first of its machines stops being silenced. A machine without
	// a silence has the end 0, so the alert is then not silenced at all.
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

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
