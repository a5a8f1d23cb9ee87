package mib

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/profile"
	"warren/fleet/series"
)

// Device is what is remembered of one device between polls.
type Device struct {
	every   time.Duration
	uplinks []string

	// seldom has the outcome of each part that has been read since the last renewal.
	seldom map[string]error
	// alarms are the components and flags that were bad when they were last known.
	alarms map[string]bool
	// answering are the parts that have had values.
	answering map[string]bool
	hardware  identity
	class     string
	// hot says that it is a UPS that is too hot.
	hot bool
	// portsOnly says that the last whole poll has read nothing of its health.
	portsOnly bool

	ports       []*port // by ascending index
	byDescr     bool    // the ports have no ifName
	addresses   map[string][]string
	chassis     identity
	printer     identity
	mounts      map[string]mount
	sensorNames map[string]string
	bridgePorts map[string]string // ifIndex, by the bridge's number for a port
	lldp        localSystem
	heard       map[string]heard  // by the port's name
	learnt      map[string]learnt // by MAC address
	unlearnt    int               // how many of those were over the limit
}

// NewDevice is for a source with this interval, whose admin calls these ports uplinks.
func NewDevice(every time.Duration, uplinks []string) *Device {
	return &Device{
		every: every, uplinks: uplinks,
		seldom: map[string]error{}, alarms: map[string]bool{}, answering: map[string]bool{},
		sensorNames: map[string]string{}, heard: map[string]heard{}, learnt: map[string]learnt{},
	}
}

// Renew has the next poll read again what seldom changes.
func (d *Device) Renew() {
	clear(d.seldom)
	clear(d.sensorNames)
	d.byDescr = false
	for _, port := range d.ports {
		port.stale = true
	}
}

// ForgetCounters makes a gap in all rates, where the counters may have begun anew.
func (d *Device) ForgetCounters() {
	for _, port := range d.ports {
		port.counters = [counters]counter{}
	}
}

// Poll is one poll of a device.
type Poll struct {
	*Device
	client    *client.Client
	reading   *kind.Reading
	equipment *fleetv1.Equipment
	now       func() time.Time
	system    System

	profile    string // that which is being read
	monitored  bool   // a profile has read more than ports and inventory
	problems   []problem
	added      map[[2]string]*agentlessv1.Series
	found      identity
	components []*component
}

// Begin starts a poll, which fills in r.
func (d *Device) Begin(c *client.Client, r *kind.Reading, system System, now func() time.Time) *Poll {
	r.Inventory.Hostname, r.Inventory.Hardware = system.Name, &fleetv1.Hardware{}
	r.Inventory.Equipment = &fleetv1.Equipment{Description: system.Description, Location: system.Location, Contact: system.Contact}
	for _, port := range d.ports {
		port.state = ""
	}
	p := &Poll{Device: d, client: c, reading: r, equipment: r.Inventory.Equipment, now: now, system: system, added: map[[2]string]*agentlessv1.Series{}}
	if system.Uptime > 0 {
		p.add(series.Uptime, system.Uptime.Seconds())
	}
	return p
}

// Read reads what a profile names, and notes the profile as unread if it returns an error.
// wildcard takes the place of "*" in its OIDs.
func (p *Poll) Read(ctx context.Context, f *profile.Profile, wildcard string) error {
	p.profile = f.Name
	p.equipment.Profiles = append(p.equipment.Profiles, f.Name)
	p.reading.Inventory.Class = cmp.Or(p.reading.Inventory.Class, f.Class)
	before := len(p.added) + len(p.components)
	err := p.readEntries(ctx, f, wildcard)
	if f.Reader != "" && !errors.Is(err, client.ErrTimeout) {
		err = cmp.Or(p.reader(f.Reader)(ctx), err)
	}
	if len(f.States) > 0 || len(p.added)+len(p.components) > before && f.Reader != "interfaces" && f.Reader != "poe" {
		p.monitored = true
	}
	if err != nil {
		p.Unread(f.Name, err)
	}
	return err
}

func (p *Poll) reader(name string) func(context.Context) error {
	return map[string]func(context.Context) error{
		"printer": p.readPrinter, "ups": p.readUPS, "interfaces": p.readInterfaces, "addresses": p.readAddresses, "entity": p.readEntity,
		"host": p.readHost, "poe": p.readPoE, "apc": p.readAPC, "eaton": p.readEaton, "lldp": p.readLLDP, "bridge": p.readBridge,
		"sensors":       func(ctx context.Context) error { return p.readSensors(ctx, entPhySensorEntry) },
		"cisco-sensors": func(ctx context.Context) error { return p.readSensors(ctx, entSensorValueEntry) },
	}[name]
}

// Unread notes, once, that a profile or the system group could not be read.
func (p *Poll) Unread(section string, why error) {
	if !slices.ContainsFunc(p.reading.Inventory.Unread, func(u *fleetv1.UnreadSection) bool { return u.GetSection() == section }) {
		p.reading.Unread(section, why)
		p.reading.Found("Not read: %s (%v).", section, why)
	}
}

// once reads a part that seldom changes, unless that has been done since the last renewal.
// Only after a timeout does the next poll try again.
func (p *Poll) once(part string, read func() error) error {
	err, done := p.seldom[part]
	if !done {
		if err = read(); !errors.Is(err, client.ErrTimeout) {
			p.seldom[part] = err
		}
	}
	return err
}

// stillThere fails for a part that has had values and has none now, which is not good news.
func (p *Poll) stillThere(part string, there bool) error {
	if there {
		p.answering[part] = true
	} else if p.answering[part] {
		return errors.New("the agent no longer gives any of its values")
	}
	return nil
}

// add adds a series with at most one label, unless it is there or cannot be true.
func (p *Poll) add(metric string, value float64, label ...string) {
	known, _ := profile.Known(metric)
	if !plausible(known, value) {
		return
	}
	key := [2]string{metric}
	if len(label) > 0 {
		key[1] = label[1]
	}
	if earlier := p.added[key]; earlier != nil {
		if known.Unit == series.Boolean {
			earlier.Value = max(earlier.GetValue(), value)
		}
		return
	}
	n := len(p.reading.Series)
	p.reading.Add(metric, value, label...)
	if len(p.reading.Series) > n {
		p.added[key] = p.reading.Series[n]
	}
}

func (p *Poll) flag(metric string, set bool, label ...string) {
	if set {
		p.add(metric, 1, label...)
	} else {
		p.add(metric, 0, label...)
	}
}

// plausible refuses the numbers with which agents say "unknown", such as -1 and 65535.
func plausible(m series.Metric, value float64) bool {
	switch {
	case value-value != 0: // infinite, after scaling
		return false
	case m.Name == "" || m.Name == series.SensorValue:
		return true
	case m.Unit == series.Celsius:
		return value > -100 && value < 250
	case m.Name == series.OutputLoad:
		return value >= 0 && value <= 2
	case m.Unit == series.Ratio, m.Unit == series.Boolean:
		return value >= 0 && value <= 1
	}
	return value >= 0
}

// Finish adds what depends on several profiles.
func (p *Poll) Finish() {
	p.finishComponents()
	p.finishPorts()
	p.finishAddresses()

	inventory := p.reading.Inventory
	slices.Sort(p.equipment.GetProfiles())
	if len(inventory.GetUnread()) > 0 { // a device is what it was, although a table is slow
		p.found.fill(p.hardware)
		inventory.Class = cmp.Or(inventory.GetClass(), p.class)
	}
	p.found.fill(identity{vendor: p.system.vendor()})
	inventory.Class = cmp.Or(inventory.GetClass(), p.guessClass())
	// Small switches have no table of entities, and say their model where others name their software.
	if text := p.system.Description; inventory.GetClass() == "switch" && len(text) <= 80 && !strings.HasPrefix(text, "Linux") {
		p.found.fill(identity{model: text})
	}
	p.hardware, p.class = p.found, inventory.GetClass()
	h := inventory.GetHardware()
	h.Vendor = p.found.vendor
	h.Model = p.found.model
	h.Serial = p.found.serial
	h.Firmware = p.found.firmware

	var temperatures []float64
	for key, s := range p.added {
		if key[0] == series.SensorCelsius {
			temperatures = append(temperatures, s.GetValue())
		}
	}
	if len(temperatures) > 0 {
		p.add(series.Temperature, slices.Max(temperatures))
		p.reading.Found("Temperatures: %d, the highest %.0f °C.", len(temperatures), slices.Max(temperatures))
	}
	p.finishUPS()
	p.finishProblems()
	if p.monitored || len(inventory.GetUnread()) == 0 {
		p.portsOnly = !p.monitored
	}
	p.equipment.PortsOnly = p.portsOnly
	if p.portsOnly {
		p.reading.Found("Its health is not monitored, since no profile reads more than its ports. To add one: warren sources profiles add FILE")
	}
	p.reading.Findings = append(p.introduction(), p.reading.Findings...)
}

func (p *Poll) introduction() []string {
	what := cmp.Or(p.found.model, p.system.Description, "a device of unknown model")
	facts := []string{"class " + p.class}
	if maker, _, _ := strings.Cut(p.found.vendor, " "); !strings.Contains(strings.ToLower(what), strings.ToLower(maker)) {
		facts = append(facts, "made by "+p.found.vendor)
	}
	for _, fact := range [][2]string{{"name", p.system.Name}, {"serial number", p.found.serial}, {"firmware", p.found.firmware}} {
		if fact[1] != "" {
			facts = append(facts, fact[0]+" "+fact[1])
		}
	}
	profiles := "Profiles: " + strings.Join(p.equipment.GetProfiles(), ", ") + "."
	if len(p.equipment.GetProfiles()) == 0 {
		profiles = "No profile fits. The agent may show this community or user only a part of its OIDs."
	}
	return []string{kind.Text(fmt.Sprintf("Found %.120s (%s).", what, strings.Join(facts, ", "))), kind.Text(profiles)}
}

// identity is what a device is.
type identity struct{ vendor, model, serial, firmware string }

// fill takes from other what i lacks.
func (i *identity) fill(other identity) {
	given := func(text string) string {
		if slices.Contains([]string{"n/a", "na", "none", "null", "unknown", "not specified", "not available", "-", "--"}, strings.ToLower(text)) {
			return ""
		}
		return text
	}
	i.vendor, i.model = cmp.Or(i.vendor, given(other.vendor)), cmp.Or(i.model, given(other.model))
	i.serial, i.firmware = cmp.Or(i.serial, given(other.serial)), cmp.Or(i.firmware, given(other.firmware))
}

// names gives out labels, of which no two are the same.
type names map[string]int

// unique numbers the later holders of a name by their order, which outlasts a change of indexes.
func (n names) unique(name string) string {
	label := series.LabelValue(name)
	for n[label] > 0 {
		n[name]++
		label = series.LabelValue(fmt.Sprintf("%s (%d)", name, max(n[name], 2)))
	}
	n[label]++
	return label
}

// columns are those of one table, by their numbers.
func columns(entry string, numbers ...int) []string {
	out := make([]string, len(numbers))
	for i, n := range numbers {
		out[i] = fmt.Sprintf("%s.%d", entry, n)
	}
	return out
}

// tally writes "2 ok, 1 failed".
func tally(counts map[string]int) string {
	var parts []string
	for _, word := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[word], word))
	}
	return strings.Join(parts, ", ")
}
