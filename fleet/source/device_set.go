package source

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// AreaSetting is the setting by which people say where a sensor is. It is never sent.
const AreaSetting = "area"

// SecretValue is what inventories have in place of a setting that its sensor marks as a password.
const SecretValue = "[secret]"

// MaxDevicesOption limits the devices of a source that has many.
const MaxDevicesOption = "max-devices"

// Many tells whether a source is a broker or an account with many devices.
func HasDeviceSet(s *agentlessv1.Source) bool { return KindOf(s.GetKind()).GetMany() }

// MaxDevices is how many devices a source with many may have.
func MaxDevices(k *agentlessv1.Kind, s *agentlessv1.Source) int {
	n, _ := strconv.Atoi(Value(k, s, MaxDevicesOption)) // Check has seen it
	return n
}

// DeviceNames gives the two names that a device of a source can have. It has the first,
// LABEL.SOURCE, unless a device that was known earlier has that.
func DeviceNames(s *agentlessv1.Source, origin *fleetv1.Origin) (usual, distinct string) {
	label := identity.Label(cmp.Or(origin.GetName(), origin.GetKey()))
	suffix := "-" + fleet.DeviceID(s.GetId(), origin.GetKey())[fleet.SourceIDLength:][:6]
	return label + "." + s.GetName(), identity.Suffixed(label, suffix) + "." + s.GetName()
}

// MergeDesired changes into, so that each of its settings has the later wish of both
// inventories. Pollers and controllers merge alike, so a wish outlasts a take-over.
func MergeDesired(into, from *fleetv1.Inventory) {
	for _, theirs := range from.GetSensor().GetSettings() {
		if theirs.GetAsked() == 0 || into.GetSensor() == nil {
			continue
		}
		i, found := slices.BinarySearchFunc(into.Sensor.Settings, theirs.GetName(), func(s *fleetv1.Setting, name string) int { return strings.Compare(s.GetName(), name) })
		if !found {
			into.Sensor.Settings = slices.Insert(into.Sensor.Settings, i, &fleetv1.Setting{Name: theirs.GetName()})
		}
		if ours := into.Sensor.Settings[i]; ours.GetAsked() < theirs.GetAsked() {
			ours.Desired = theirs.GetDesired()
			ours.Asked = theirs.GetAsked()
			ours.Drifted = false
			if ours.GetName() == AreaSetting {
				into.Area = cmp.Or(ours.GetDesired(), ours.GetReported())
			}
		}
	}
}
