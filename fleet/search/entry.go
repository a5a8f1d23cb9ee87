package search

import (
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
)

// entry is what sets a device of an Index apart from its cohort. It repeats what searches read
// most, so that they follow few pointers. It is immutable, but for the one that stands for a
// whole cohort.
type entry struct {
	// summary is nil in the entry that stands for a whole cohort, which notes in read that it was.
	summary  *fleetv1.DeviceSummary
	readings *fleetv1.LatestReadings
	read     bool

	name, id, hostname, serial, nativeName, key string
	addresses, ips, macs                        []string
}

func entryOf(r *fleetv1.DeviceRecord, s *fleetv1.DeviceSummary) entry {
	inv := s.GetInventory()
	return entry{
		summary: s, readings: s.GetReadings(), name: r.GetName(), id: r.GetId(), hostname: inv.GetHostname(), serial: inv.GetHardware().GetSerial(),
		nativeName: inv.GetOrigin().GetName(), key: inv.GetOrigin().GetKey(), addresses: r.GetAddresses(), ips: s.GetIps(), macs: s.GetMacs(),
	}
}

// common is a summary without what is individual, and without what no search reads.
func common(s *fleetv1.DeviceSummary) *fleetv1.DeviceSummary {
	s = proto.CloneOf(s)
	s.Node = ""
	s.Reported = 0
	s.LastSeen = 0
	s.Readings = nil
	s.Ips = nil
	s.Macs = nil
	if r := s.GetRecord(); r != nil {
		r.Id = ""
		r.Name = ""
		r.Addresses = nil
		r.Joined = 0
	}
	if polled := s.GetRecord().GetAgentless(); polled != nil {
		polled.Reason = ""
		polled.Member = ""
	}
	inv := s.GetInventory()
	if inv != nil {
		inv.Hostname = ""
		inv.BootTime = 0
		inv.Origin = nil
	}
	if hw := inv.GetHardware(); hw != nil {
		hw.Serial = ""
	}
	if sensor := inv.GetSensor(); sensor != nil {
		sensor.SilentAfter = 0
		sensor.Units = nil
		sensor.Usual = nil
		for _, setting := range sensor.GetSettings() {
			setting.Asked = 0
		}
	}
	return s
}

// ofCohort reports whether d stands for a whole cohort, and then notes that something individual
// was asked of it.
func (d *Device) ofCohort() bool {
	if d.own == nil || d.own.summary != nil {
		return false
	}
	d.own.read = true
	return true
}

// readings are the latest, or nil.
func (d *Device) readings() *fleetv1.LatestReadings {
	switch {
	case d.own == nil:
		return d.Summary.GetReadings()
	case d.ofCohort():
		return nil
	}
	return d.own.readings
}

func (d *Device) name() string {
	if d.own != nil {
		return d.own.name
	}
	return d.Record.GetName()
}

// withEntries has the fields that common leaves out read a device's own summary.
func withEntries(all []field) []field {
	for i, f := range all {
		switch f.path {
		case "id", "name", "addresses", "joined", "last_seen", "reported", "hostname", "boot_time", "hardware.serial", "ips", "macs":
			var whole Device
			all[i].get = func(d *Device) ref.Val {
				switch {
				case d.own == nil:
					return f.get(d)
				case d.ofCohort():
					return nil
				case f.path == "name":
					return types.String(d.own.name)
				}
				whole = Device{Record: d.own.summary.GetRecord(), Summary: d.own.summary}
				return f.get(&whole)
			}
		}
	}
	return all
}
