package search

import (
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
)

// entry holds the individual fields of a device in an Index: those in which it may differ from the
// rest of its cohort. It copies the fields that searches read most out of the summary, so that
// searches follow few pointers.
//
// A device's entry is immutable. A Device that stands for a whole cohort has a placeholder entry
// instead, in which only wasRead is used.
type entry struct {
	// summary is the device's full summary. It is nil in a placeholder.
	summary  *fleetv1.DeviceSummary
	readings *fleetv1.LatestReadings
	// wasRead is set in a placeholder when a query asks for an individual field.
	wasRead bool

	name, id, hostname, serial, nativeName, key string
	addresses, ips, macs                        []string
}

func newEntry(r *fleetv1.DeviceRecord, s *fleetv1.DeviceSummary) entry {
	inv := s.GetInventory()
	return entry{
		summary: s, readings: s.GetReadings(), name: r.GetName(), id: r.GetId(), hostname: inv.GetHostname(), serial: inv.GetHardware().GetSerial(),
		nativeName: inv.GetOrigin().GetName(), key: inv.GetOrigin().GetKey(), addresses: r.GetAddresses(), ips: s.GetIps(), macs: s.GetMacs(),
	}
}

// cohortSummary returns a copy of s without the individual fields, and without the fields that no
// search reads. Devices of one source whose copies are equal form a cohort.
func cohortSummary(s *fleetv1.DeviceSummary) *fleetv1.DeviceSummary {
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

// markIfPlaceholder reports whether d stands for a whole cohort. If so, it also records that an
// individual field was asked for, so it must be called only to read such a field.
func (d *Device) markIfPlaceholder() bool {
	if d.individual == nil || d.individual.summary != nil {
		return false
	}
	d.individual.wasRead = true
	return true
}

// latestReadings returns the device's latest readings, or nil if they are unknown.
func (d *Device) latestReadings() *fleetv1.LatestReadings {
	switch {
	case d.individual == nil:
		return d.Summary.GetReadings()
	case d.markIfPlaceholder():
		return nil
	}
	return d.individual.readings
}

func (d *Device) name() string {
	if d.individual != nil {
		return d.individual.name
	}
	return d.Record.GetName()
}

// redirectIndividualFields changes the fields that cohortSummary leaves out, so that for a device
// in an Index they read the device's own summary. It modifies and returns all.
func redirectIndividualFields(all []field) []field {
	for i, f := range all {
		switch f.path {
		case "id", "name", "addresses", "joined", "last_seen", "reported", "hostname", "boot_time", "hardware.serial", "ips", "macs":
			// fullDevice is reused from one call to the next.
			var fullDevice Device
			all[i].get = func(d *Device) ref.Val {
				switch {
				case d.individual == nil:
					return f.get(d)
				case d.markIfPlaceholder():
					return nil
				case f.path == "name":
					return types.String(d.individual.name)
				}
				fullDevice = Device{Record: d.individual.summary.GetRecord(), Summary: d.individual.summary}
				return f.get(&fullDevice)
			}
		}
	}
	return all
}
