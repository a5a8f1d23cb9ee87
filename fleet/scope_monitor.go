package fleet

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// A policy that grants a technician a verb (such as "shell") on a machine also lets them read its
// data, silence its alerts and write its tickets. A "monitor" grant gives these rights separately:
// "monitor": "read" allows only reading, and "monitor": "write" adds a part of the other two
// rights.

// MaxMonitorSilence is the longest silence that "monitor": "write" allows.
const MaxMonitorSilence = 24 * time.Hour

// Operates reports whether the technician may read a device because they have a verb on it or
// manage its customer, and not merely through a "monitor" grant.
func (s Scope) Operates(id string) bool {
	if s.monitor == nil {
		return s.Has(id)
	}
	if source := SourceOf(id); source != "" {
		return s.Admin || s.operatedSources[source]
	}
	return s.operated[id]
}

// WorksFor reports whether the technician does more than watch the customer with the given label,
// whom they must be allowed to see. They may then change the customer's items that are not tied to
// a device.
func (s Scope) WorksFor(label string) bool {
	m := s.monitor
	// The technician only watches if they are an observer, or if this customer is among those that
	// they read but not among those that they work for.
	onlyWatches := m.GetObserver() || containsCustomer(m.GetRead(), label) && !containsCustomer(m.GetWorks(), label)
	return !onlyWatches
}

// WritesMonitor reports whether the technician has "monitor": "write" on the customer with the
// given label.
func (s Scope) WritesMonitor(label string) bool { return containsCustomer(s.monitor.GetWrite(), label) }

// HasMonitorRights reports whether the rules of the "monitor" grant apply to the technician. There
// may then be devices that they read but do not operate.
func (s Scope) HasMonitorRights() bool { return s.monitor != nil }

// MonitorWriteAllows reports whether "monitor": "write" is enough to sign a silence. It is enough
// for an acknowledgement, and for a plain silence of up to MaxMonitorSilence. signed is the time of
// the signature, in Unix milliseconds.
func MonitorWriteAllows(silence *fleetv1.Silence, signed int64) bool {
	// The silence's end was computed from another controller's clock, a moment before the
	// signature.
	const tolerance = 5 * time.Minute
	isShort := silence.GetEnd()-signed <= (MaxMonitorSilence + tolerance).Milliseconds()
	kind := silence.GetKind()
	return kind == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT || kind == fleetv1.SilenceKind_SILENCE_KIND_SILENCE && isShort
}

func containsCustomer(set *fleetv1.CustomerSet, label string) bool {
	return set.GetAll() || len(set.GetCodes()) > 0 && slices.Contains(set.GetCodes(), identity.CustomerCode(label))
}

func setOf(ids []string) map[string]bool {
	set := make(map[string]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// MaySilence reports whether the technician's silence takes effect on the device with the given ID.
// label is the device's customer, and signed is when the silence was signed, in Unix milliseconds.
func (s Scope) MaySilence(id, label string, silence *fleetv1.Silence, signed int64) bool {
	return s.Operates(id) || s.Has(id) && s.WritesMonitor(label) && MonitorWriteAllows(silence, signed)
}

// MaySilenceRow is like MaySilence, for an alert about a row in the customer's register.
func (s Scope) MaySilenceRow(label string, silence *fleetv1.Silence, signed int64) bool {
	return s.HasRegister(label) && (s.WorksFor(label) || s.WritesMonitor(label) && MonitorWriteAllows(silence, signed))
}
