package store

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// Every stored series has an owner, whose ID is in its node label. The owner is a machine, a device
// without an agent, or one of two pseudo-owners that readers never see.
const (
	nameLabel = "__name__"
	nodeLabel = "node"
	// deviceLabel holds the owner's name, unless an exporter's series has that label itself.
	deviceLabel = "device"
	// classLabel comes from the roster only for the devices of device sets.
	classLabel = series.ClassLabel

	writtenOwner  = "-written"  // owns the series that came by remote write
	recordedOwner = "-recorded" // owns the series that rules record about no single machine
)

// isRealOwner reports whether an owner is a machine or a device, rather than a pseudo-owner.
func isRealOwner(owner string) bool { return owner != writtenOwner && owner != recordedOwner }

// isRosterLabel reports whether a label's value comes from the roster when a series is read.
func isRosterLabel(label string) bool {
	switch label {
	case nodeLabel, deviceLabel, "site", "customer", "tags":
		return true
	}
	return false
}

// isReadingMetric reports whether a metric is stored from machines' readings. A machine's other
// metrics are derived: each controller computes them by itself.
func isReadingMetric(name string) bool {
	_, known := series.Lookup(name)
	return known && name != series.Up || name == ledgerName
}

// view is a roster together with the settings and indexes that the store derives from it. It is
// immutable.
type view struct {
	*fleet.Roster
	settings      Settings
	machineIDs    []string                 // the machines that have series
	machineLabels map[string]labels.Labels // the roster's labels for those machines, by ID
	peers         []string                 // the other controllers, except those that are offline
	devices       deviceIndex
}

// newView returns the view of a new roster. It shares the old view's labels unless a machine's
// record has changed.
func newView(old *view, r *fleet.Roster, settings Settings) *view {
	v := &view{Roster: r, settings: settings, devices: old.devices.updatedFor(r.Agentless), machineIDs: old.machineIDs, machineLabels: old.machineLabels}
	if !r.SameRecords(old.Roster) {
		v.machineIDs = nil
		v.machineLabels = make(map[string]labels.Labels, len(r.GetMachines()))
		b := labels.NewScratchBuilder(6)
		for _, m := range r.GetMachines() {
			if !m.GetPrivate() {
				v.machineIDs = append(v.machineIDs, m.GetId())
				v.machineLabels[m.GetId()] = rosterLabels(&b, m, "")
			}
		}
	}

	for _, id := range r.GetControllers() {
		if id != r.GetSelf() && r.Machine(id).GetPresence() != fleetv1.Presence_PRESENCE_OFFLINE {
			v.peers = append(v.peers, id)
		}
	}
	return v
}

// rosterLabels returns the labels that the roster gives to the series of m.
func rosterLabels(b *labels.ScratchBuilder, m *fleetv1.Machine, class string) labels.Labels {
	var tags string
	if len(m.GetTags()) > 0 {
		tags = "," + strings.Join(m.GetTags(), ",") + ","
	}

	b.Reset()
	for _, pair := range [...][2]string{ // in the order of their names
		{classLabel, class}, {"customer", m.GetCustomer()}, {deviceLabel, m.GetName()}, {nodeLabel, m.GetId()}, {"site", m.GetSite()}, {"tags", tags},
	} {
		if pair[1] != "" {
			b.Add(pair[0], pair[1])
		}
	}
	return b.Labels()
}

// ownerLabels returns the roster's labels for a machine or a device without an agent, and whether
// the roster has that owner.
func (v *view) ownerLabels(b *labels.ScratchBuilder, id string) (labels.Labels, bool) {
	if l, ok := v.machineLabels[id]; ok {
		return l, true
	}
	if l, ok := v.devices.labels[id]; ok {
		return l, true
	}
	if m := v.Agentless.Device(id); m != nil {
		return rosterLabels(b, m, classOf(m)), true
	}
	return labels.EmptyLabels(), false
}

// ownerIDs returns the IDs of all machines and all devices without an agent.
func (v *view) ownerIDs() []string { return slices.Concat(v.machineIDs, v.deviceIDs()) }

// mayDeliver reports whether the store accepts samples from a machine.
func (v *view) mayDeliver(id string) bool {
	_, ok := v.machineLabels[id]
	return ok
}

func (v *view) samePeers(old *view) bool { return slices.Equal(v.peers, old.peers) }

// withPseudoOwners returns ids followed by the two pseudo-owners.
func withPseudoOwners(ids []string) []string {
	return slices.Concat(ids, []string{recordedOwner, writtenOwner})
}

// visibleLabels returns a series' labels as readers see them. It replaces the stored node label
// with the owner's labels, except that a series keeps its own device and class labels.
func visibleLabels(b *labels.ScratchBuilder, stored, owner labels.Labels) labels.Labels {
	b.Reset()
	stored.Range(func(l labels.Label) {
		if l.Name != nodeLabel {
			b.Add(l.Name, l.Value)
			return
		}
		owner.Range(func(l labels.Label) {
			if l.Name != deviceLabel && l.Name != classLabel || !stored.Has(l.Name) {
				b.Add(l.Name, l.Value)
			}
		})
	})
	b.Sort()
	return b.Labels()
}

// storedLabels is the reverse of visibleLabels. A series without a node label is assigned to owner.
func (v *view) storedLabels(visible labels.Labels, owner string) labels.Labels {
	b := labels.NewBuilder(visible)
	if id := visible.Get(nodeLabel); id != "" {
		owner = id
		inSet := v.Agentless.InDeviceSet(id)
		visible.Range(func(l labels.Label) {
			isOwnDeviceLabel := l.Name == deviceLabel && isDevice(id) && !inSet && l.Value != v.Machine(id).GetName()
			comesFromRoster := isRosterLabel(l.Name) && !isOwnDeviceLabel
			if comesFromRoster || inSet && l.Name == classLabel {
				b.Del(l.Name)
			}
		})
	}
	return b.Set(nodeLabel, owner).Labels()
}

func equalMatcher(label, value string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchEqual, label, value)
}

func matchesAll(l labels.Labels, matchers []*labels.Matcher) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(l.Get(m.Name)) })
}
