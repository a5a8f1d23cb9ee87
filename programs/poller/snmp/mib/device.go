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
	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/profile"
)

// Device is what is remembered of one device between polls.
type Device struct {
	every   time.Duration // the source's interval
	uplinks []string      // the ports that the option "uplink" names

	// onceResults holds the outcome of each part that readOnce has read since the last renewal.
	onceResults map[string]error
	// knownBad holds the components, flags and states that were bad when they were last known.
	knownBad map[string]bool
	// hadValues holds the parts for which the agent has ever given values.
	hadValues map[string]bool
	hardware  identity // as the last poll found it
	class     string   // as the last poll found it
	// hot means that the device is a UPS that is too hot.
	hot bool
	// portsOnly means that the last complete poll has read nothing about the device's health.
	portsOnly bool

	ports         []*port             // by ascending index
	byDescr       bool                // the ports have no ifName, and are named by ifDescr
	addresses     map[string][]string // by ifIndex
	chassis       identity
	printer       identity
	mounts        map[string]mount  // by the index in hrStorageTable
	sensorNames   map[string]string // by the entity's index
	bridgePorts   map[string]string // ifIndex, by the bridge's number for a port
	lldp          localSystem
	neighbours    map[string]portNeighbours // by the port's name
	learnt        map[string]sighting       // by MAC address
	learntOmitted int                       // how many learnt addresses were dropped as over the limit
}

// NewDevice returns the state for a source with the given interval, whose admin has named the given
// ports as uplinks.
func NewDevice(every time.Duration, uplinks []string) *Device {
	return &Device{
		every: every, uplinks: uplinks,
		onceResults: map[string]error{}, knownBad: map[string]bool{}, hadValues: map[string]bool{},
		sensorNames: map[string]string{}, neighbours: map[string]portNeighbours{}, learnt: map[string]sighting{},
	}
}

// Renew has the next poll read again what seldom changes.
func (d *Device) Renew() {
	clear(d.onceResults)
	clear(d.sensorNames)
	d.byDescr = false
	for _, port := range d.ports {
		port.stale = true
	}
}

// ForgetCounters discards the last readings of all counters, because they may have restarted. The
// next poll then has no rates.
func (d *Device) ForgetCounters() {
	for _, port := range d.ports {
		port.counters = [countersPerPort]counter{}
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

	profile    string // the name of the profile that is being read
	monitored  bool   // a profile has read more than ports and inventory
	problems   []problem
	added      map[[2]string]*agentlessv1.Series // by metric and label value
	found      identity                          // what the profiles have found so far
	components []*component
}

// Begin starts a poll, which fills in r.
func (d *Device) Begin(c *client.Client, r *kind.Reading, system System, now func() time.Time) *Poll {
	r.Inventory.Hostname = system.Name
	r.Inventory.Hardware = &fleetv1.Hardware{}
	r.Inventory.Equipment = &fleetv1.Equipment{Description: system.Description, Location: system.Location, Contact: system.Contact}
	for _, port := range d.ports {
		port.state = ""
	}
	p := &Poll{Device: d, client: c, reading: r, equipment: r.Inventory.Equipment, now: now, system: system, added: map[[2]string]*agentlessv1.Series{}}
	if system.Uptime > 0 {
		p.addSeries(series.Uptime, system.Uptime.Seconds())
	}
	return p
}

// Read reads what a profile names. If it returns an error, it has also marked the profile as
// unread. wildcard takes the place of "*" in the profile's OIDs.
func (p *Poll) Read(ctx context.Context, prof *profile.Profile, wildcard string) error {
	p.profile = prof.Name
	p.equipment.Profiles = append(p.equipment.Profiles, prof.Name)
	p.reading.Inventory.Class = cmp.Or(p.reading.Inventory.Class, prof.Class)
	before := len(p.added) + len(p.components)
	err := p.readEntries(ctx, prof, wildcard)
	if prof.Reader != "" && !errors.Is(err, client.ErrTimeout) {
		readerErr := p.reader(prof.Reader)(ctx)
		err = cmp.Or(readerErr, err)
	}
	addedValues := len(p.added)+len(p.components) > before
	aboutPorts := prof.Reader == "interfaces" || prof.Reader == "poe"
	if len(prof.States) > 0 || (addedValues && !aboutPorts) {
		p.monitored = true
	}
	if err != nil {
		p.Unread(prof.Name, err)
	}
	return err
}

// reader returns the reader for one of the names in profile.Readers.
func (p *Poll) reader(name string) func(context.Context) error {
	return map[string]func(context.Context) error{
		"printer": p.readPrinter, "ups": p.readUPS, "interfaces": p.readInterfaces, "addresses": p.readAddresses, "entity": p.readEntity,
		"host": p.readHost, "poe": p.readPoE, "apc": p.readAPC, "eaton": p.readEaton, "lldp": p.readLLDP, "bridge": p.readBridge,
		"sensors":       func(ctx context.Context) error { return p.readSensors(ctx, entPhySensorEntry) },
		"cisco-sensors": func(ctx context.Context) error { return p.readSensors(ctx, entSensorValueEntry) },
	}[name]
}

// Unread records that a profile or the system group could not be read. Only the first reason for a
// section is kept.
func (p *Poll) Unread(section string, why error) {
	if !slices.ContainsFunc(p.reading.Inventory.Unread, func(u *fleetv1.UnreadSection) bool { return u.GetSection() == section }) {
		p.reading.Unread(section, why)
		p.reading.Found("Not read: %s (%v).", section, why)
	}
}

// readOnce reads a part that seldom changes. If that has been done since the last renewal, it
// returns the earlier outcome instead. Only after a timeout does the next poll try again.
func (p *Poll) readOnce(part string, read func() error) error {
	err, done := p.onceResults[part]
	if !done {
		if err = read(); !errors.Is(err, client.ErrTimeout) {
			p.onceResults[part] = err
		}
	}
	return err
}

// trackPresence records whether the agent gives values for a part. It returns an error if the agent
// once did and no longer does, since missing values must not look like a recovery.
func (p *Poll) trackPresence(part string, hasValues bool) error {
	if hasValues {
		p.hadValues[part] = true
	} else if p.hadValues[part] {
		return errors.New("the agent no longer gives any of its values")
	}
	return nil
}

// addSeries adds a series with at most one label, unless its value is implausible. If the series
// exists already, the earlier value stays, except that a flag can still be raised.
func (p *Poll) addSeries(metric string, value float64, label ...string) {
	known, _ := profile.LookupMetric(metric)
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

// addFlag adds a series of 1 or 0.
func (p *Poll) addFlag(metric string, set bool, label ...string) {
	if set {
		p.addSeries(metric, 1, label...)
	} else {
		p.addSeries(metric, 0, label...)
	}
}

// plausible reports whether a metric can have a value. It rejects the numbers with which agents say
// "unknown", such as -1 and 65535.
func plausible(m series.Metric, value float64) bool {
	switch {
	case value-value != 0: // infinite or NaN, after scaling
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

// Finish adds what depends on several profiles, and remembers the device's identity and class for
// the next poll.
func (p *Poll) Finish() {
	p.finishComponents()
	p.finishPorts()
	p.finishAddresses()

	inventory := p.reading.Inventory
	slices.Sort(p.equipment.GetProfiles())
	if len(inventory.GetUnread()) > 0 { // the device stays what it was, although a table could not be read
		p.found.fillFrom(p.hardware)
		inventory.Class = cmp.Or(inventory.GetClass(), p.class)
	}
	p.found.fillFrom(identity{vendor: p.system.vendor()})
	inventory.Class = cmp.Or(inventory.GetClass(), p.guessClass())
	// Small switches have no table of entities, and give their model in the description, where
	// others name their software.
	if text := p.system.Description; inventory.GetClass() == "switch" && len(text) <= 80 && !strings.HasPrefix(text, "Linux") {
		p.found.fillFrom(identity{model: text})
	}
	p.hardware = p.found
	p.class = inventory.GetClass()
	hardware := inventory.GetHardware()
	hardware.Vendor = p.found.vendor
	hardware.Model = p.found.model
	hardware.Serial = p.found.serial
	hardware.Firmware = p.found.firmware

	var temperatures []float64
	for key, s := range p.added {
		if key[0] == series.SensorCelsius {
			temperatures = append(temperatures, s.GetValue())
		}
	}
	if len(temperatures) > 0 {
		p.addSeries(series.Temperature, slices.Max(temperatures))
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

// introduction returns the first findings of a test: what the device is, and which profiles fit.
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

// fillFrom sets the empty fields of i from other. It ignores placeholders such as "n/a".
func (i *identity) fillFrom(other identity) {
	unlessPlaceholder := func(text string) string {
		if slices.Contains([]string{"n/a", "na", "none", "null", "unknown", "not specified", "not available", "-", "--"}, strings.ToLower(text)) {
			return ""
		}
		return text
	}
	i.vendor = cmp.Or(i.vendor, unlessPlaceholder(other.vendor))
	i.model = cmp.Or(i.model, unlessPlaceholder(other.model))
	i.serial = cmp.Or(i.serial, unlessPlaceholder(other.serial))
	i.firmware = cmp.Or(i.firmware, unlessPlaceholder(other.firmware))
}

// labelSet hands out label values, of which no two are the same. It counts the uses of each.
type labelSet map[string]int

// claim returns name as a label value that has not been handed out before. Later holders of a name
// are numbered by their order, which stays the same when their indexes change.
func (n labelSet) claim(name string) string {
	label := series.LabelValue(name)
	for n[label] > 0 {
		n[name]++
		label = series.LabelValue(fmt.Sprintf("%s (%d)", name, max(n[name], 2)))
	}
	n[label]++
	return label
}

// columns returns the OIDs of a table's columns, given the OID of its entry and their numbers.
func columns(entry string, numbers ...int) []string {
	oids := make([]string, len(numbers))
	for i, n := range numbers {
		oids[i] = fmt.Sprintf("%s.%d", entry, n)
	}
	return oids
}

// formatCounts returns counts as text, sorted by word: "1 failed, 2 ok".
func formatCounts(counts map[string]int) string {
	var parts []string
	for _, word := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[word], word))
	}
	return strings.Join(parts, ", ")
}
