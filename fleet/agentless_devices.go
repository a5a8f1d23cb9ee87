package fleet

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// RoleAgentless is the role of a device that runs no node. A poller reports on such a device.
const RoleAgentless = "agentless"

// The outbox lanes in which pollers report. Each entry is a report as package source defines it.
const (
	PolledSamples     Lane = "polled-samples"
	PolledInventories Lane = "polled-inventories"
	PolledEvents      Lane = "polled-events"
)

// The lengths of source and device IDs, in hexadecimal digits. A device ID has a different length
// than a NodeID, so the two can be told apart.
const SourceIDLength, deviceIDLength = 16, 40

// DeviceID returns the ID of one of a source's devices. The result begins with the source's ID. key
// distinguishes the devices of one source, and is empty if the source is a single device.
func DeviceID(source, key string) string {
	sum := sha256.Sum256([]byte(source + key))
	return (source + hex.EncodeToString(sum[:]))[:deviceIDLength]
}

// SourceOf returns the ID of a device's source. It returns "" if id is not the ID of a device
// without an agent, such as a member's NodeID.
func SourceOf(id string) string {
	if len(id) != deviceIDLength || strings.Trim(id, "0123456789abcdef") != "" {
		return ""
	}
	return id[:SourceIDLength]
}

// Agentless is the table of the devices without an agent, and of the technicians who may read them.
// It is immutable, so the same pointer means the same devices. A nil table is empty.
//
// The table has two parts: the source list, with one row for each source, and the device sets. A
// device set holds the sensors or virtual machines behind one broker or account. The row of such a
// source stands for the broker or account itself.
type Agentless struct {
	sourceList *fleetv1.AgentlessDevices
	// devices maps a device ID to its row in sourceList.
	devices map[string]*fleetv1.Machine
	// sourceRows and sets are keyed by the ID of a source that has a device set.
	sourceRows map[string]*fleetv1.Machine
	sets       map[string]*deviceSet
	// hosts maps the NodeID of a member to the ID of the virtual machine that it runs on.
	hosts map[string]string
	// readableSources maps a technician's name to the IDs of the sources that they may read.
	readableSources map[string]map[string]bool
	// operatedSources is the subset of readableSources that a technician could read even without a
	// "monitor" grant. See Scope.Operates.
	operatedSources map[string]map[string]bool
}

// NewAgentless returns a table without device sets. sourceList must not change afterwards.
func NewAgentless(sourceList *fleetv1.AgentlessDevices) *Agentless {
	return (*Agentless)(nil).Next(sourceList)
}

// Next returns a table with a new source list. It keeps the device sets of the sources that are
// still listed.
func (a *Agentless) Next(sourceList *fleetv1.AgentlessDevices) *Agentless {
	next := &Agentless{
		sourceList: sourceList, devices: make(map[string]*fleetv1.Machine, len(sourceList.GetDevices())), readableSources: map[string]map[string]bool{},
		sourceRows: map[string]*fleetv1.Machine{}, sets: map[string]*deviceSet{}, hosts: map[string]string{},
		operatedSources: map[string]map[string]bool{},
	}

	for _, d := range sourceList.GetDevices() {
		next.devices[d.GetId()] = d
		if d.GetPolled().GetIsSource() {
			source, _ := locateDevice(d.GetId())
			next.sourceRows[source] = d
			next.sets[source] = cmp.Or(a.allSets()[source], &deviceSet{})
		}
	}
	if a != nil {
		next.hosts = a.hosts
	}

	for _, reader := range sourceList.GetReaders() {
		next.readableSources[reader.GetName()] = setOf(reader.GetMachines())
		next.operatedSources[reader.GetName()] = setOf(reader.GetMonitor().GetOperated())
	}
	return next
}

// SourceList returns the row of each source, and the technicians who may read them. The result is
// the same pointer until the list changes.
func (a *Agentless) SourceList() *fleetv1.AgentlessDevices {
	if a == nil {
		return nil
	}
	return a.sourceList
}

// WithAgentless returns a copy of r that has a as its table of devices without an agent.
func (r *Roster) WithAgentless(a *Agentless) *Roster {
	out := *r
	out.Agentless = a
	return &out
}

// Devices yields the machines, and then the row of each source. It leaves out the device sets,
// which Agentless.DevicesOfSet yields.
func (r *Roster) Devices() iter.Seq[*fleetv1.Machine] {
	return func(yield func(*fleetv1.Machine) bool) {
		for _, list := range [][]*fleetv1.Machine{r.GetMachines(), r.Agentless.SourceList().GetDevices()} {
			for _, m := range list {
				if !yield(m) {
					return
				}
			}
		}
	}
}
