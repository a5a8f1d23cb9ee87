package server

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/series"
)

// maxParts bounds those of one server.
const maxParts = 1000

// Health is that of a part. A worse one is greater.
type Health int

// The levels of health.
const (
	Unknown Health = iota
	OK
	Warning
	Failed
)

func (h Health) String() string { return [...]string{"unknown", "ok", "warning", "failed"}[h] }

// Kinds of parts, as Component has them. A Disk is listed among the disks instead.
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

// Part is one that is present and enabled, or whose absence is a fault.
type Part struct {
	Kind, Name string
	Health     Health
	Detail     string
	// Unlisted is a state that it reports, and that is not known to be healthy or otherwise.
	Unlisted string
	// Covers is the kind of the parts that it is made of, for an array or a redundancy group.
	Covers string
	// Reading is in degrees Celsius for a Temperature and in revolutions a minute for a Fan;
	// nil where there is none.
	Reading *float64
	// Disk may say more of a Disk.
	Disk *fleetv1.Disk
}

// State is what one poll has found.
type State struct {
	Hardware *fleetv1.Hardware
	// Power is "on", "off", or empty where unknown.
	Power string
	Watts *float64
	Parts []Part
	// Partial says that some of the parts could not be read.
	Partial bool
}

// Reporter reports the polls of one server. The zero value is ready.
type Reporter struct {
	// failing are the parts that were not well when their health was last known.
	failing map[string]bool
	// pullable are the supplies, fans and disks as they were last seen, by name.
	pullable map[string]Part
}

// Report adds s to r.
func (rep *Reporter) Report(r *kind.Reading, s State) {
	h := s.Hardware
	h.Vendor = kind.Text(h.GetVendor())
	h.Model = kind.Text(h.GetModel())
	h.Serial = kind.Text(h.GetSerial())
	h.Firmware = kind.Text(h.GetFirmware())
	h.Cpu = kind.Text(h.GetCpu())
	r.Inventory.Hardware, r.Inventory.Equipment = h, &fleetv1.Equipment{Power: s.Power}
	r.Found("The server is %s with the serial number %s.", cmp.Or(strings.TrimSpace(h.GetVendor()+" "+h.GetModel()), "of an unknown model"), cmp.Or(h.GetSerial(), "unknown"))
	if s.Power != "" {
		r.AddBool(series.PowerOn, s.Power == "on")
		r.Found("It is switched %s.", s.Power)
	}
	if finite(s.Watts) {
		r.Add(series.PowerWatts, *s.Watts)
		r.Found("It draws %.0f W.", *s.Watts)
	}
	counts, failing := map[string]int{}, map[string]bool{}
	var silent []string
	r.Omitted["component"] = max(0, len(s.Parts)-maxParts)
	s.Parts = named(s.Parts[:min(len(s.Parts), maxParts)])
	for _, p := range s.Parts {
		counts[p.Kind]++
	}
	for _, p := range slices.Concat(s.Parts, rep.removedParts(s)) {
		p.add(r)
		switch {
		case p.Health > OK:
			failing[p.Name] = true
			r.Found("The health of %s is: %s.", p.Name, p.Health)
		case p.Health == Unknown && rep.failing[p.Name]:
			failing[p.Name] = true
			silent = append(silent, p.Name)
		}
	}
	rep.failing = failing
	if len(silent) > 0 { // so that no alert ends
		r.Unread("health", fmt.Errorf("not well before, and unknown now: %s", strings.Join(silent, ", ")))
	}
	r.Found("Temperatures: %d. Fans: %d. Power supplies: %d. Disks: %d.", counts[Temperature], counts[Fan], counts[Supply], counts[Disk])
}

// named makes the texts of parts safe to show, and gives no two of them the same name.
func named(parts []Part) (out []Part) {
	taken := map[string]int{}
	for _, p := range parts {
		p.Name = series.LabelValue(cmp.Or(kind.Text(p.Name), p.Kind))
		p.Detail = kind.Text(p.Detail)
		for name := p.Name; taken[p.Name] > 0; p.Name = series.LabelValue(fmt.Sprintf("%s #%d", name, taken[name])) {
			taken[name]++
		}
		taken[p.Name]++
		out = append(out, p)
	}
	return out
}

func finite(v *float64) bool { return v != nil && !math.IsNaN(*v) && !math.IsInf(*v, 0) }

func (p Part) add(r *kind.Reading) {
	if p.Unlisted != "" {
		Problem(r, kind.Unlisted(p.Name+": state", p.Unlisted))
	}
	if p.Kind == Disk {
		d := cmp.Or(p.Disk, &fleetv1.Disk{})
		d.Name = p.Name
		d.Model = kind.Text(d.GetModel())
		d.Serial = kind.Text(d.GetSerial())
		d.HealthDetail = p.Detail
		d.Health = [...]string{"", "ok", "failing", "failing"}[p.Health]
		if p.Health != Unknown {
			r.AddBool(series.DiskFailing, p.Health > OK, "disk", p.Name)
		}
		r.Inventory.Disks = append(r.Inventory.Disks, d)
		return
	}
	e := r.Inventory.GetEquipment()
	e.Components = append(e.Components, &fleetv1.Component{Kind: p.Kind, Name: p.Name, Health: p.Health.String(), Detail: p.Detail})
	switch {
	case p.Health == Unknown:
	case p.Kind == Array:
		r.AddBool(series.ArrayDegraded, p.Health > OK, "array", p.Name)
	default:
		r.Add(series.ComponentFailing, float64(p.Health-OK), "component", p.Name)
	}
	switch {
	case !finite(p.Reading):
	case p.Kind == Temperature:
		r.Add(series.SensorCelsius, *p.Reading, "sensor", p.Name)
	case p.Kind == Fan:
		r.Add(series.FanRPM, *p.Reading, "fan", p.Name)
	}
}

// Problem reports a state whose meaning is not known. It is called after Report.
func Problem(r *kind.Reading, text string) {
	r.Problem(kind.Warning, text)
	r.Found("It reports: %s.", text)
	r.Inventory.Equipment.Faults = append(r.Inventory.Equipment.Faults, kind.Text(text))
}
