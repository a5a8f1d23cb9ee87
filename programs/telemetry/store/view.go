package store

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// Every stored series has an owner in its node label: a machine, a device without an
// agent, or a name that readers never see.
const (
	nameLabel = "__name__"
	nodeLabel = "node"
	// deviceLabel is the owner's name, unless an exporter's series has that label itself.
	deviceLabel = "device"
	// classLabel is the roster's to give only for the devices of device sets.
	classLabel = series.ClassLabel

	writtenOwner  = "-written"  // came by remote write
	recordedOwner = "-recorded" // recorded by a rule, and about no single machine
)

func isMachine(owner string) bool { return owner != writtenOwner && owner != recordedOwner }

// fromRoster reports whether a label of a machine's series is the roster's to give.
func fromRoster(label string) bool {
	switch label {
	case nodeLabel, deviceLabel, "site", "customer", "tags":
		return true
	}
	return false
}

// inReading reports whether a metric is delivered by machines. All others of a
// machine are derived: each controller works them out for itself.
func inReading(name string) bool {
	_, known := series.Lookup(name)
	return known && name != series.Up || name == ledgerName
}

// view is a roster as the store uses it. It is immutable.
type view struct {
	*fleet.Roster
	settings Settings
	ids      []string                 // of the machines that have series
	labels   map[string]labels.Labels // of each of them
	peers    []string                 // the other controllers, unless offline
	devices  devices
}

// newView is the view of a new roster. It shares the labels unless a machine's record has changed.
func newView(old *view, r *fleet.Roster, settings Settings) *view {
	v := &view{Roster: r, settings: settings, devices: old.devices.next(r.Agentless), ids: old.ids, labels: old.labels}
	if !r.SameRecords(old.Roster) {
		v.ids = nil
		v.labels = make(map[string]labels.Labels, len(r.GetMachines()))
		b := labels.NewScratchBuilder(6)
		for _, m := range r.GetMachines() {
			if !m.GetPrivate() {
				v.ids = append(v.ids, m.GetId())
				v.labels[m.GetId()] = labelsOf(&b, m, "")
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

func labelsOf(b *labels.ScratchBuilder, m *fleetv1.Machine, class string) labels.Labels {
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

// owner returns the labels of a machine or a device without an agent.
func (v *view) owner(b *labels.ScratchBuilder, id string) (labels.Labels, bool) {
	if l, ok := v.labels[id]; ok {
		return l, true
	}
	if l, ok := v.devices.labels[id]; ok {
		return l, true
	}
	if m := v.Agentless.Device(id); m != nil {
		return labelsOf(b, m, classOf(m)), true
	}
	return labels.EmptyLabels(), false
}

// owners lists the machines and the devices without an agent.
func (v *view) owners() []string { return slices.Concat(v.ids, v.deviceIDs()) }

// has reports whether a machine may deliver.
func (v *view) has(id string) bool {
	_, ok := v.labels[id]
	return ok
}

func (v *view) samePeers(old *view) bool { return slices.Equal(v.peers, old.peers) }

// ownersWith lists some machines, and the owners that are none.
func ownersWith(machines []string) []string {
	return slices.Concat(machines, []string{recordedOwner, writtenOwner})
}

// shown turns stored labels into those that readers see, with those of the owner.
func shown(b *labels.ScratchBuilder, stored, owner labels.Labels) labels.Labels {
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

// stored is the reverse of shown. A series without a node label goes to owner.
func (v *view) stored(shown labels.Labels, owner string) labels.Labels {
	b := labels.NewBuilder(shown)
	if id := shown.Get(nodeLabel); id != "" {
		owner = id
		inSet := v.Agentless.InDeviceSet(id)
		shown.Range(func(l labels.Label) {
			own := l.Name == deviceLabel && isDevice(id) && !inSet && l.Value != v.Machine(id).GetName()
			comesFromRoster := fromRoster(l.Name) && !own
			if comesFromRoster || inSet && l.Name == classLabel {
				b.Del(l.Name)
			}
		})
	}
	return b.Set(nodeLabel, owner).Labels()
}

func equal(label, value string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchEqual, label, value)
}

func matches(l labels.Labels, matchers []*labels.Matcher) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(l.Get(m.Name)) })
}
