package server

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

// maxParts bounds the parts of one server.
const maxParts = 1000

// Health is the health of a part. A greater value is worse.
type Health int

// The levels of health.
const (
	Unknown Health = iota
	OK
	Warning
	Failed
)

func (h Health) String() string { return [...]string{"unknown", "ok", "warning", "failed"}[h] }

// The kinds of parts, as fleetv1.Component names them. A Disk is listed among the inventory's disks
// instead of its components.
const (
	System      = "system"
	Processor   = "processor"
	Memory      = "memory"
	Fan         = "fan"
	Supply      = "power supply"
	Battery     = "battery"
	Temperature = "temperature"
	Disk        = "disk"
	Array       = "array"
)

// Part is a hardware part of a server. It is either present and enabled, or absent in a way that
// counts as a fault.
type Part struct {
	Kind, Name string
	Health     Health
	Detail     string
	// UnknownState is a state that the part reports, and whose meaning warren does not know.
	UnknownState string
	// MemberKind is set only if the part is an array or a redundancy group. It is the kind of the
	// group's members, such as Disk.
	MemberKind string
	// Reading is in degrees Celsius for a Temperature and in revolutions a minute for a Fan. It is
	// nil if the part has no reading.
	Reading *float64
	// Disk holds further details of a part of the kind Disk. It may be nil.
	Disk *fleetv1.Disk
}

// State is the state of a server as one poll has found it.
type State struct {
	Hardware *fleetv1.Hardware
	// Power is "on", "off", or empty where unknown.
	Power string
	Watts *float64
	Parts []Part
	// Partial says that some of the parts could not be read.
	Partial bool
}

// Reporter turns the States of one server into readings, and remembers failed and removed parts
// from poll to poll. The zero value is ready.
type Reporter struct {
	// failing holds the names of the parts that were not healthy when their health was last known.
	failing map[string]bool
	// removable holds the power supplies, fans and disks as they were last seen, by name.
	removable map[string]Part
}

// Report adds the server's inventory, series and findings to r.
func (rep *Reporter) Report(r *kind.Reading, s State) {
	hardware := s.Hardware
	hardware.Vendor = kind.Text(hardware.GetVendor())
	hardware.Model = kind.Text(hardware.GetModel())
	hardware.Serial = kind.Text(hardware.GetSerial())
	hardware.Firmware = kind.Text(hardware.GetFirmware())
	hardware.Cpu = kind.Text(hardware.GetCpu())
	r.Inventory.Hardware = hardware
	r.Inventory.Equipment = &fleetv1.Equipment{Power: s.Power}
	r.AddFinding("The server is %s with the serial number %s.", cmp.Or(strings.TrimSpace(hardware.GetVendor()+" "+hardware.GetModel()), "of an unknown model"), cmp.Or(hardware.GetSerial(), "unknown"))

	if s.Power != "" {
		r.AddBool(series.PowerOn, s.Power == "on")
		r.AddFinding("It is switched %s.", s.Power)
	}
	if isFinite(s.Watts) {
		r.Add(series.PowerWatts, *s.Watts)
		r.AddFinding("It draws %.0f W.", *s.Watts)
	}

	countByKind := map[string]int{}
	failing := map[string]bool{}
	var nowUnknown []string
	r.Omitted["component"] = max(0, len(s.Parts)-maxParts)
	s.Parts = withUniqueNames(s.Parts[:min(len(s.Parts), maxParts)])
	for _, p := range s.Parts {
		countByKind[p.Kind]++
	}

	// Report the parts, including those that were pulled out and still count as faults. A part that
	// was failing and is now of unknown health has not recovered.
	removed := rep.trackRemovedParts(s)
	for _, p := range slices.Concat(s.Parts, removed) {
		p.addTo(r)
		switch {
		case p.Health > OK:
			failing[p.Name] = true
			r.AddFinding("The health of %s is: %s.", p.Name, p.Health)
		case p.Health == Unknown && rep.failing[p.Name]:
			failing[p.Name] = true
			nowUnknown = append(nowUnknown, p.Name)
		}
	}
	rep.failing = failing

	if len(nowUnknown) > 0 { // Marking a section as unread keeps the alerts of these parts from ending.
		r.MarkUnread("health", fmt.Errorf("not well before, and unknown now: %s", strings.Join(nowUnknown, ", ")))
	}
	r.AddFinding("Temperatures: %d. Fans: %d. Power supplies: %d. Disks: %d.", countByKind[Temperature], countByKind[Fan], countByKind[Supply], countByKind[Disk])
}

// withUniqueNames returns the parts with texts that are safe to show. It numbers parts that would
// have the same name.
func withUniqueNames(parts []Part) (unique []Part) {
	nameCounts := map[string]int{}
	for _, p := range parts {
		p.Name = series.LabelValue(cmp.Or(kind.Text(p.Name), p.Kind))
		p.Detail = kind.Text(p.Detail)
		name := p.Name
		for nameCounts[p.Name] > 0 {
			nameCounts[name]++
			p.Name = series.LabelValue(fmt.Sprintf("%s #%d", name, nameCounts[name]))
		}
		nameCounts[p.Name]++
		unique = append(unique, p)
	}
	return unique
}

func isFinite(v *float64) bool { return v != nil && !math.IsNaN(*v) && !math.IsInf(*v, 0) }

// addTo adds the part's inventory entry and series to r.
func (p Part) addTo(r *kind.Reading) {
	if p.UnknownState != "" {
		AddProblem(r, kind.UnknownValueText(p.Name+": state", p.UnknownState))
	}
	if p.Kind == Disk {
		disk := cmp.Or(p.Disk, &fleetv1.Disk{})
		disk.Name = p.Name
		disk.Model = kind.Text(disk.GetModel())
		disk.Serial = kind.Text(disk.GetSerial())
		disk.HealthDetail = p.Detail
		disk.Health = [...]string{"", "ok", "failing", "failing"}[p.Health]
		if p.Health != Unknown {
			r.AddBool(series.DiskFailing, p.Health > OK, "disk", p.Name)
		}
		r.Inventory.Disks = append(r.Inventory.Disks, disk)
		return
	}

	equipment := r.Inventory.GetEquipment()
	equipment.Components = append(equipment.Components, &fleetv1.Component{Kind: p.Kind, Name: p.Name, Health: p.Health.String(), Detail: p.Detail})
	switch {
	case p.Health == Unknown:
	case p.Kind == Array:
		r.AddBool(series.ArrayDegraded, p.Health > OK, "array", p.Name)
	default:
		// The series is 0 for a healthy part, 1 for a warning and 2 for a failure.
		r.Add(series.ComponentFailing, float64(p.Health-OK), "component", p.Name)
	}

	switch {
	case !isFinite(p.Reading):
	case p.Kind == Temperature:
		r.Add(series.SensorCelsius, *p.Reading, "sensor", p.Name)
	case p.Kind == Fan:
		r.Add(series.FanRPM, *p.Reading, "fan", p.Name)
	}
}

// AddProblem reports a state whose meaning is not known, as a warning. It must be called after
// Report.
func AddProblem(r *kind.Reading, text string) {
	r.AddProblem(kind.Warning, text)
	r.AddFinding("It reports: %s.", text)
	r.Inventory.Equipment.Faults = append(r.Inventory.Equipment.Faults, kind.Text(text))
}
