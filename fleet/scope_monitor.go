package fleet

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// A verb on a machine lets a technician read it, silence its alerts and write its tickets. A grant of
// "monitor" separates these rights: "read" gives only the first, and "write" a part of the others.

// MaxMonitorSilence is the longest silence that "monitor": "write" allows.
const MaxMonitorSilence = 24 * time.Hour

// Operates reports whether the technician reads the device with an ID by a verb or as a manager.
func (s Scope) Operates(id string) bool {
	if s.monitor == nil {
		return s.Has(id)
	}
	if source := SourceOf(id); source != "" {
		return s.Admin || s.operatedSources[source]
	}
	return s.operated[id]
}

// WorksFor reports whether the technician may change those things of a visible customer that are about
// no device, because they do not only watch that customer.
func (s Scope) WorksFor(label string) bool {
	m := s.monitor
	onlyWatches := m.GetObserver() || hasCustomer(m.GetRead(), label) && !hasCustomer(m.GetWorks(), label)
	return !onlyWatches
}

// WritesMonitor reports whether the technician has "monitor": "write" on the customer with a label.
func (s Scope) WritesMonitor(label string) bool { return hasCustomer(s.monitor.GetWrite(), label) }

// Monitors reports whether the technician may have devices that they read but do not operate.
func (s Scope) Monitors() bool { return s.monitor != nil }

// MonitorWriteAllows reports whether "monitor": "write" is enough for a silence that was signed at a
// time in Unix milliseconds.
func MonitorWriteAllows(silence *fleetv1.Silence, signed int64) bool {
	// The end was worked out by another controller's clock, a moment before the signature.
	const tolerance = 5 * time.Minute
	isShort := silence.GetEnd()-signed <= (MaxMonitorSilence + tolerance).Milliseconds()
	kind := silence.GetKind()
	return kind == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT || kind == fleetv1.SilenceKind_SILENCE_KIND_SILENCE && isShort
}

func hasCustomer(set *fleetv1.CustomerSet, label string) bool {
	return set.GetAll() || len(set.GetCodes()) > 0 && slices.Contains(set.GetCodes(), identity.CustomerCode(label))
}

func setOf(ids []string) map[string]bool {
	set := make(map[string]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// MaySilence reports whether the technician's silence, signed at a time in Unix milliseconds, holds
// for a device of the customer with a label.
func (s Scope) MaySilence(id, label string, silence *fleetv1.Silence, signed int64) bool {
	return s.Operates(id) || s.Has(id) && s.WritesMonitor(label) && MonitorWriteAllows(silence, signed)
}

// MaySilenceRow is MaySilence for an alert about a row of that customer's register.
func (s Scope) MaySilenceRow(label string, silence *fleetv1.Silence, signed int64) bool {
	return s.HasRegister(label) && (s.WorksFor(label) || s.WritesMonitor(label) && MonitorWriteAllows(silence, signed))
}
