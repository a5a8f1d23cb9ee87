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

// A polled device has no agent: it is a server, a sensor or a virtual machine for which a member of
// the mesh, its poller, runs jobs. It comes from a source, which an admin has configured. A source
// is either one device, or a broker or cloud account with many, which form a device set.

// The actions that apply only to devices without an agent, which a poller acts on.
const (
	PowerOn = "power.on"
	// SensorSet has arguments KEY=VALUE. An empty value withdraws the requested setting.
	SensorSet = "sensor.set"
	// SensorUpdate has the version as its argument, and may have the option "url".
	SensorUpdate = "sensor.update"
	// SensorForget removes a sensor until it reports again.
	SensorForget = "sensor.forget"
	// VMResize has the option "size" (an instance type), or "cpus" and "memory" (in MiB) or one
	// of them. Only with "stop" set to "true" may it stop the machine, which it then starts again.
	// A stop that can destroy something also needs "force".
	VMResize = "vm.resize"
	// VMTag has arguments KEY=VALUE or KEY, and the option "remove" with keys on separate lines.
	VMTag = "vm.tag"
)

// Agentless is a device without an agent that a technician may read.
type Agentless struct {
	// Record has the device's name, tags, site and customer from the verified source.
	Record *fleetv1.DeviceRecord
	// Pollers are the machines that may poll the device. The list can be empty.
	Pollers []identity.NodeID
	// Allowed is true if the technician may run jobs on the device.
	Allowed bool
	// HasDeviceSet is true if this is a source with a device set, and so not a target itself.
	HasDeviceSet bool
	// Inventory is a controller's description of a device in a device set. It may be nil.
	Inventory *fleetv1.Inventory
}

// PolledAction returns the name of the poller's action that does the work on a device without an
// agent, or "" if there is none.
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

// TargetWord returns the noun that messages use for a target of the work.
func TargetWord(w *jobv1.Work) string {
	switch {
	case !OnlyPolled(w):
		return "machine"
	case ClassOf(w) == "vm":
		return "virtual machine"
	}
	return "sensor"
}

// TargetOf returns the stand-in NodeID of a device without an agent among a job's targets. The ID
// depends on the poller, so no other machine can act or report for that target.
func TargetOf(p *jobv1.Polled) identity.NodeID {
	hash := sha256.Sum256(slices.Concat([]byte("warren job target"), p.GetPoller(), []byte(p.GetDevice())))
	return identity.NodeID(hash[:])
}

// InDeviceSet reports whether p, which may be nil, belongs to a device set. A source that is a
// single device has the device ID with the empty key.
func InDeviceSet(p *jobv1.Polled) bool {
	return p != nil && p.GetDevice() != fleet.DeviceID(fleet.SourceOf(p.GetDevice()), "")
}

// PollerOf returns the machine that acts on a device, or the zero ID if p is nil.
func PollerOf(p *jobv1.Polled) (id identity.NodeID) {
	copy(id[:], p.GetPoller())
	return id
}

// ValidPolled reports whether p is well formed.
func ValidPolled(p *jobv1.Polled) bool {
	const maxDeviceName = 253
	// A well-formed ID of such a device names its source. identity.Unknown finds fields that this
	// version does not know.
	return fleet.SourceOf(p.GetDevice()) != "" && len(p.GetPoller()) == len(identity.NodeID{}) &&
		identity.ValidText(p.GetName(), maxDeviceName) && !identity.Unknown(p.ProtoReflect())
}

// On returns the ID under which a poller stores the job for device p, or id itself if p is nil.
func (id ID) On(p *jobv1.Polled) ID {
	if p == nil {
		return id
	}
	hash := sha256.Sum256(slices.Concat([]byte("warren job on"), id[:], []byte(p.GetDevice())))
	return ID(hash[:])
}

// decodePolled decodes the field Sealed of a job's target, which for a device is not encrypted. It
// returns nil if that is not a valid device, or if isTarget rejects it.
func decodePolled(sealed []byte, isTarget func(identity.NodeID) bool) *jobv1.Polled {
	p := &jobv1.Polled{}
	if proto.Unmarshal(sealed, p) != nil || !ValidPolled(p) || !isTarget(TargetOf(p)) {
		return nil
	}
	return p
}

// provenDevice returns the device that an assignment (one target's copy of a job) proves to be in
// the job's signed list of targets, or nil.
func (h Header) provenDevice(a *jobv1.Assignment) *jobv1.Polled {
	return decodePolled(a.GetSealed(), func(id identity.NodeID) bool { return h.GetScope() == nil && provesTarget(h.Manifest, a, id[:]) })
}

// CheckPolled returns an error if the job cannot run on devices without an agent.
func CheckPolled(m *jobv1.Manifest, w *jobv1.Work) error {
	switch name := w.GetAction().GetName(); {
	case w.GetUndo() != nil:
		return invalidf("devices without an agent cannot run an undo script")
	case PolledAction(w) == "":
		return invalidf("devices without an agent can only be rebooted, shut down and woken")
	case name == SensorSet || name == SensorUpdate || name == VMTag:
		// These actions may also apply to devices that match later, or be triggered by an alert.
		if t := m.GetTerms(); t.GetSchedule().GetEvery() != "" || t.GetCheck() != nil {
			return invalidf("a job for devices without an agent cannot be recurring or a check")
		}
	case Lasting(m):
		return invalidf("a job for devices without an agent runs once, so it cannot be recurring, continuous, a check or a remediation")
	}
	return nil
}
