package job

import (
	"crypto/sha256"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// The actions that only devices without an agent take.
const (
	PowerOn = "power.on"
	// SensorSet has arguments KEY=VALUE. An empty value withdraws what was asked for.
	SensorSet = "sensor.set"
	// SensorUpdate has the version as its argument, and may have the option "url".
	SensorUpdate = "sensor.update"
	// SensorForget removes a sensor until it is heard again.
	SensorForget = "sensor.forget"
	// VMResize has the option "size" (an instance type), or "cpus" and "memory" (in MiB) or one
	// of them. Only with "stop" set to "true" may it stop the machine, which it then starts again.
	// A stop that can destroy something also needs "force", which older pollers refuse.
	VMResize = "vm.resize"
	// VMTag has arguments KEY=VALUE or KEY, and the option "remove" with keys on separate lines.
	VMTag = "vm.tag"
)

// Agentless is a device without an agent that a technician may read.
type Agentless struct {
	// Record has its name, tags, site and customer from the verified source.
	Record *fleetv1.DeviceRecord
	// Pollers may poll it. There can be none.
	Pollers []identity.NodeID
	// Allowed tells that the technician may run jobs on it.
	Allowed bool
	// HasDeviceSet tells that this stands for a source with a device set, and is no target itself.
	HasDeviceSet bool
	// Inventory is what a controller says of a device of such a source. It may be nil.
	Inventory *fleetv1.Inventory
}

// PolledAction is the action of a source's kind that does the work on a device without
// an agent; empty where there is none.
func PolledAction(w *jobv1.Work) string {
	switch a := w.GetAction(); a.GetName() {
	case PowerOn:
		return "on"
	case SensorSet, SensorUpdate, SensorForget, VMResize, VMTag:
		_, verb, _ := strings.Cut(a.GetName(), ".")
		return verb
	case "power.reboot":
		return "reset"
	case "power.shutdown":
		if a.GetOptions()["force"] == "true" {
			return "off"
		}
		return "shutdown"
	}
	return ""
}

// ClassOf returns the class that a device of a device set needs to do the work; empty for none.
func ClassOf(w *jobv1.Work) string {
	switch {
	case PolledAction(w) == "":
		return ""
	case strings.HasPrefix(w.GetAction().GetName(), "sensor."):
		return "sensor"
	}
	return "vm"
}

// TargetWord is what people call a target of the work.
func TargetWord(w *jobv1.Work) string {
	switch {
	case !OnlyPolled(w):
		return "machine"
	case ClassOf(w) == "vm":
		return "virtual machine"
	}
	return "sensor"
}

// TargetOf stands for a device without an agent wherever a job's targets have a NodeID.
// It depends on the poller, so no other machine can act or report for that target.
func TargetOf(p *jobv1.Polled) identity.NodeID {
	hash := sha256.Sum256(slices.Concat([]byte("warren job target"), p.GetPoller(), []byte(p.GetDevice())))
	return identity.NodeID(hash[:])
}

// InDeviceSet reports whether p, which may be nil, belongs to a device set.
func InDeviceSet(p *jobv1.Polled) bool {
	return p != nil && p.GetDevice() != fleet.DeviceID(fleet.SourceOf(p.GetDevice()), "")
}

// PollerOf is the machine that acts on a device; zero for nil.
func PollerOf(p *jobv1.Polled) (id identity.NodeID) {
	copy(id[:], p.GetPoller())
	return id
}

// ValidPolled tells whether p is well formed.
func ValidPolled(p *jobv1.Polled) bool {
	const longestName = 253
	return fleet.SourceOf(p.GetDevice()) != "" && len(p.GetPoller()) == len(identity.NodeID{}) &&
		identity.ValidText(p.GetName(), longestName) && !identity.Unknown(p.ProtoReflect())
}

// On is the ID under which a poller keeps a job for one device, and id itself for nil.
func (id ID) On(p *jobv1.Polled) ID {
	if p == nil {
		return id
	}
	hash := sha256.Sum256(slices.Concat([]byte("warren job on"), id[:], []byte(p.GetDevice())))
	return ID(hash[:])
}

// polledIn is the device that a leaf describes, if isTarget confirms it; else nil.
func polledIn(sealed []byte, isTarget func(identity.NodeID) bool) *jobv1.Polled {
	p := &jobv1.Polled{}
	if proto.Unmarshal(sealed, p) != nil || !ValidPolled(p) || !isTarget(TargetOf(p)) {
		return nil
	}
	return p
}

// assigned is the device without an agent that an assignment is proven to be for, or nil.
func (h Header) assigned(a *jobv1.Assignment) *jobv1.Polled {
	return polledIn(a.GetSealed(), func(id identity.NodeID) bool { return h.GetScope() == nil && listed(h.Manifest, a, id[:]) })
}

// CheckPolled refuses a job that devices without an agent cannot take.
func CheckPolled(m *jobv1.Manifest, w *jobv1.Work) error {
	switch name := w.GetAction().GetName(); {
	case w.GetUndo() != nil:
		return invalid("devices without an agent cannot run an undo script")
	case PolledAction(w) == "":
		return invalid("devices without an agent can only be rebooted, shut down and woken")
	case name == SensorSet || name == SensorUpdate || name == VMTag:
		if t := m.GetTerms(); t.GetSchedule().GetEvery() != "" || t.GetCheck() != nil {
			return invalid("a job for devices without an agent cannot be recurring or a check")
		}
	case Lasting(m):
		return invalid("a job for devices without an agent runs once, so it cannot be recurring, continuous, a check or a remediation")
	}
	return nil
}
