package fleet

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// RoleAgentless is the role of a device that runs no node, and that a poller reports on.
const RoleAgentless = "agentless"

// The lanes of pollers. Each entry is a report of package source.
const (
	PolledSamples     Lane = "polled-samples"
	PolledInventories Lane = "polled-inventories"
	PolledEvents      Lane = "polled-events"
)

// The lengths of IDs, in hexadecimal digits. That of a device differs from a NodeID's.
const SourceIDLength, deviceIDLength = 16, 40

// DeviceID is the ID of a source's device. key tells the devices of one source apart, and
// is empty where the source is a single device.
func DeviceID(source, key string) string {
	sum := sha256.Sum256([]byte(source + key))
	return (source + hex.EncodeToString(sum[:]))[:deviceIDLength]
}

// SourceOf returns the ID of a device's source, or "" if id is not that of a device without an agent.
func SourceOf(id string) string {
	if len(id) != deviceIDLength || strings.Trim(id, "0123456789abcdef") != "" {
		return ""
	}
	return id[:SourceIDLength]
}

// Agentless is the table of the devices without an agent, and of who may read them. It is
// immutable, so the same pointer means the same devices. A nil table is empty.
//
// The table has a small part, with a row for each source, and the device sets. A device set is the
// sensors or virtual machines behind one broker or account; the row of such a source stands for the
// broker or account itself.
type Agentless struct {
	wire    *fleetv1.AgentlessDevices
	devices map[string]*fleetv1.Machine
	// sourceRows and sets are keyed by the ID of a source that has a device set.
	sourceRows map[string]*fleetv1.Machine
	sets       map[string]*deviceSet
	// hosts maps the NodeID of a member to the ID of the virtual machine that it runs on.
	hosts map[string]string
	// readableSources maps a technician's name to the IDs of the sources that they may read.
	readableSources map[string]map[string]bool
	// operatedSources has those of them that a technician with "monitor" would read without it too.
	operatedSources map[string]map[string]bool
}

// NewAgentless indexes m, which must not change afterwards.
func NewAgentless(m *fleetv1.AgentlessDevices) *Agentless { return (*Agentless)(nil).Next(m) }

// Next returns a table that has m as its small part, and keeps the device sets of the sources that
// are still in m.
func (a *Agentless) Next(m *fleetv1.AgentlessDevices) *Agentless {
	next := &Agentless{
		wire: m, devices: make(map[string]*fleetv1.Machine, len(m.GetDevices())), readableSources: map[string]map[string]bool{},
		sourceRows: map[string]*fleetv1.Machine{}, sets: map[string]*deviceSet{}, hosts: map[string]string{},
		operatedSources: map[string]map[string]bool{},
	}
	for _, d := range m.GetDevices() {
		next.devices[d.GetId()] = d
		if d.GetPolled().GetIsSource() {
			source, _ := locate(d.GetId())
			next.sourceRows[source] = d
			next.sets[source] = cmp.Or(a.allSets()[source], &deviceSet{})
		}
	}
	if a != nil {
		next.hosts = a.hosts
	}
	for _, reader := range m.GetReaders() {
		next.readableSources[reader.GetName()] = setOf(reader.GetMachines())
		next.operatedSources[reader.GetName()] = setOf(reader.GetMonitor().GetOperated())
	}
	return next
}

// Wire returns the small part. It is the same pointer until the small part changes.
func (a *Agentless) Wire() *fleetv1.AgentlessDevices {
	if a == nil {
		return nil
	}
	return a.wire
}

// With returns a copy of r that has a as its table of devices without an agent.
func (r *Roster) With(a *Agentless) *Roster {
	out := *r
	out.Agentless = a
	return &out
}

// Devices yields the machines, and then the row of each source. It leaves out the device sets,
// which Agentless.DevicesOfSet yields.
func (r *Roster) Devices() iter.Seq[*fleetv1.Machine] {
	return func(yield func(*fleetv1.Machine) bool) {
		for _, list := range [][]*fleetv1.Machine{r.GetMachines(), r.Agentless.Wire().GetDevices()} {
			for _, m := range list {
				if !yield(m) {
					return
				}
			}
		}
	}
}
