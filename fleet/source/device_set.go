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

// AreaSetting names the setting in which users record where a sensor is. It is never sent to the
// sensor.
const AreaSetting = "area"

// SecretValue replaces, in inventories, the value of a setting that the sensor marks as a password.
const SecretValue = "[secret]"

// MaxDevicesOption is the option that limits the size of a source's device set.
const MaxDevicesOption = "max-devices"

// HasDeviceSet reports whether a source is a broker or an account, behind which there is a set of
// sensors or virtual machines.
func HasDeviceSet(s *agentlessv1.Source) bool { return KindOf(s.GetKind()).GetMany() }

// MaxDevices returns how many devices the device set of a source may have.
func MaxDevices(k *agentlessv1.Kind, s *agentlessv1.Source) int {
	n, _ := strconv.Atoi(OptionValue(k, s, MaxDevicesOption)) // Check has validated the value
	return n
}

// DeviceNames returns the two names that a device of a device set can have. The usual name is
// LABEL.SOURCE. The device gets the distinct name instead if an earlier device has taken the usual
// one. The distinct name adds six digits of the device's ID to the label.
func DeviceNames(s *agentlessv1.Source, origin *fleetv1.Origin) (usual, distinct string) {
	label := identity.Label(cmp.Or(origin.GetName(), origin.GetKey()))
	suffix := "-" + fleet.DeviceID(s.GetId(), origin.GetKey())[fleet.SourceIDLength:][:6]
	return label + "." + s.GetName(), identity.Suffixed(label, suffix) + "." + s.GetName()
}

// MergeDesired copies the desired value of each sensor setting from one inventory into another,
// unless the destination's value was asked for at the same time or later. Pollers and controllers
// both merge in this way, so a desired value survives a change of poller.
func MergeDesired(into, from *fleetv1.Inventory) {
	for _, incoming := range from.GetSensor().GetSettings() {
		if incoming.GetAsked() == 0 || into.GetSensor() == nil {
			continue
		}

		i, found := slices.BinarySearchFunc(into.Sensor.Settings, incoming.GetName(), func(s *fleetv1.Setting, name string) int { return strings.Compare(s.GetName(), name) })
		if !found {
			into.Sensor.Settings = slices.Insert(into.Sensor.Settings, i, &fleetv1.Setting{Name: incoming.GetName()})
		}

		if setting := into.Sensor.Settings[i]; setting.GetAsked() < incoming.GetAsked() {
			setting.Desired = incoming.GetDesired()
			setting.Asked = incoming.GetAsked()
			setting.Drifted = false
			if setting.GetName() == AreaSetting {
				into.Area = cmp.Or(setting.GetDesired(), setting.GetReported())
			}
		}
	}
}
