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

// Device holds the state of one device that is kept between polls.
type Device struct {
	interval    time.Duration // the source's polling interval
	uplinkNames []string      // the ports that the option "uplink" names

	// cachedResults maps each part that readOncePerRenewal has read since the last renewal to the
	// error of that read, which is nil after a success.
	cachedResults map[string]error
	// knownBad holds the components, flags and states that were bad when their health was last
	// known.
	knownBad map[string]bool
	// hadValues holds the names of the profiles and tables for which the agent has ever given
	// values.
	hadValues map[string]bool
	// lastIdentity and lastClass are the results of the previous poll, until Finish replaces them.
	lastIdentity identity
	lastClass    string
	// overheated means that the device is a UPS that is too hot.
	overheated bool
	// portsOnly means that the last complete poll has read nothing about the device's health.
	portsOnly bool

	ports               []*port             // by ascending index
	namedByDescr        bool                // the ports have no ifName, and are named by ifDescr
	addresses           map[string][]string // IP addresses, by ifIndex
	chassisIdentity     identity
	printerIdentity     identity
	mounts              map[string]mount  // by the index in hrStorageTable
	sensorNames         map[string]string // by the entity's index
	ifIndexByBridgePort map[string]string
	lldp                localSystem
	neighbours          map[string]portNeighbours // by the port's name
	learnt              map[string]sighting       // by MAC address
	learntOmitted       int                       // how many learnt addresses exceeded maxLearnt
}

// NewDevice returns the initial state for a device that is polled at the given interval.
// uplinkNames are the ports that the admin has named as uplinks.
func NewDevice(interval time.Duration, uplinkNames []string) *Device {
	return &Device{
		interval: interval, uplinkNames: uplinkNames,
		cachedResults: map[string]error{}, knownBad: map[string]bool{}, hadValues: map[string]bool{},
		sensorNames: map[string]string{}, neighbours: map[string]portNeighbours{}, learnt: map[string]sighting{},
	}
}

// Renew starts a renewal: it makes the next poll reread the values that seldom change.
func (d *Device) Renew() {
	clear(d.cachedResults)
	clear(d.sensorNames)
	d.namedByDescr = false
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

	profileName     string // the profile that is being read
	healthMonitored bool   // a profile has read more than ports and inventory
	problems        []problem
	seriesByKey     map[[2]string]*agentlessv1.Series // by metric name and label value
	identity        identity                          // the fields that the profiles have found so far
	components      []*component
}

// Begin starts a poll, which fills in r.
func (d *Device) Begin(c *client.Client, r *kind.Reading, system System, now func() time.Time) *Poll {
	r.Inventory.Hostname = system.Name
	r.Inventory.Hardware = &fleetv1.Hardware{}
	r.Inventory.Equipment = &fleetv1.Equipment{Description: system.Description, Location: system.Location, Contact: system.Contact}

	for _, port := range d.ports {
		port.state = ""
	}

	p := &Poll{Device: d, client: c, reading: r, equipment: r.Inventory.Equipment, now: now, system: system, seriesByKey: map[[2]string]*agentlessv1.Series{}}
	if system.Uptime > 0 {
		p.addSeries(series.Uptime, system.Uptime.Seconds())
	}
	return p
}

// Read reads the entries of a profile and runs its reader. If Read returns an error, it has also
// marked the profile as unread. wildcard takes the place of "*" in the profile's OIDs.
func (p *Poll) Read(ctx context.Context, prof *profile.Profile, wildcard string) error {
	p.profileName = prof.Name
	p.equipment.Profiles = append(p.equipment.Profiles, prof.Name)
	p.reading.Inventory.Class = cmp.Or(p.reading.Inventory.Class, prof.Class)

	countBefore := len(p.seriesByKey) + len(p.components)
	err := p.readEntries(ctx, prof, wildcard)
	if prof.Reader != "" && !errors.Is(err, client.ErrTimeout) {
		readerErr := p.readerByName(prof.Reader)(ctx)
		err = cmp.Or(readerErr, err)
	}

	// A profile counts as monitoring the device's health if it has states, or has added values that
	// are not about ports.
	addedValues := len(p.seriesByKey)+len(p.components) > countBefore
	aboutPorts := prof.Reader == "interfaces" || prof.Reader == "poe"
	if len(prof.States) > 0 || (addedValues && !aboutPorts) {
		p.healthMonitored = true
	}

	if err != nil {
		p.MarkUnread(prof.Name, err)
	}
	return err
}

// readerByName returns the reader for one of the names in profile.Readers.
func (p *Poll) readerByName(name string) func(context.Context) error {
	return map[string]func(context.Context) error{
		"printer": p.readPrinter, "ups": p.readUPS, "interfaces": p.readInterfaces, "addresses": p.readAddresses, "entity": p.readEntity,
		"host": p.readHost, "poe": p.readPoE, "apc": p.readAPCFlags, "eaton": p.readEatonAlarms, "lldp": p.readLLDP, "bridge": p.readBridge,
		"sensors":       func(ctx context.Context) error { return p.readSensors(ctx, entPhySensorEntry) },
		"cisco-sensors": func(ctx context.Context) error { return p.readSensors(ctx, entSensorValueEntry) },
	}[name]
}

// MarkUnread records that a section, such as a profile or the system group, could not be read. Only
// the first reason for each section is kept.
func (p *Poll) MarkUnread(section string, reason error) {
	if !slices.ContainsFunc(p.reading.Inventory.Unread, func(u *fleetv1.UnreadSection) bool { return u.GetSection() == section }) {
		p.reading.MarkUnread(section, reason)
		p.reading.AddFinding("Not read: %s (%v).", section, reason)
	}
}

// readOncePerRenewal calls read for a part of the device's state that seldom changes. If the part
// has been read since the last renewal, it returns the result of that read instead. A read that
// timed out does not count, so the next poll tries again.
func (p *Poll) readOncePerRenewal(part string, read func() error) error {
	err, done := p.cachedResults[part]
	if !done {
		if err = read(); !errors.Is(err, client.ErrTimeout) {
			p.cachedResults[part] = err
		}
	}
	return err
}

// trackPresence records whether the agent gives values for part, which names a profile or a table.
// It returns an error if the agent once gave values and has stopped, since missing values must not
// look like a recovery.
func (p *Poll) trackPresence(part string, hasValues bool) error {
	if hasValues {
		p.hadValues[part] = true
	} else if p.hadValues[part] {
		return errors.New("the agent no longer gives any of its values")
	}
	return nil
}

// addSeries adds a series to the reading, unless its value is implausible. label is either empty or
// the name and value of one label. If the series exists already, the earlier value stays, except
// that a Boolean series can still rise from 0 to 1.
func (p *Poll) addSeries(metric string, value float64, label ...string) {
	description, _ := profile.LookupMetric(metric)
	if !isPlausible(description, value) {
		return
	}

	key := [2]string{metric}
	if len(label) > 0 {
		key[1] = label[1]
	}
	if earlier := p.seriesByKey[key]; earlier != nil {
		if description.Unit == series.Boolean {
			earlier.Value = max(earlier.GetValue(), value)
		}
		return
	}

	n := len(p.reading.Series)
	p.reading.Add(metric, value, label...)
	// Add drops the series if the reading is full.
	if len(p.reading.Series) > n {
		p.seriesByKey[key] = p.reading.Series[n]
	}
}

// addFlag adds a flag, which is a series whose value is 1 or 0.
func (p *Poll) addFlag(metric string, set bool, label ...string) {
	if set {
		p.addSeries(metric, 1, label...)
	} else {
		p.addSeries(metric, 0, label...)
	}
}

// isPlausible reports whether value is possible for the metric m. It rejects the numbers that
// agents use for "unknown", such as -1 and 65535.
func isPlausible(m series.Metric, value float64) bool {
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

// Finish ends the poll. It adds the results that depend on several profiles, and remembers the
// device's identity and class for the next poll.
func (p *Poll) Finish() {
	p.finishComponents()
	p.finishPorts()
	p.finishAddresses()

	inventory := p.reading.Inventory
	slices.Sort(p.equipment.GetProfiles())

	// If a table could not be read, take the missing identity and class from the previous poll.
	if len(inventory.GetUnread()) > 0 {
		p.identity.fillFrom(p.lastIdentity)
		inventory.Class = cmp.Or(inventory.GetClass(), p.lastClass)
	}
	p.identity.fillFrom(identity{vendor: p.system.vendorName()})
	inventory.Class = cmp.Or(inventory.GetClass(), p.guessClass())
	// Small switches have no table of entities, and give their model as the description. Other
	// devices describe their software there.
	if description := p.system.Description; inventory.GetClass() == "switch" && len(description) <= 80 && !strings.HasPrefix(description, "Linux") {
		p.identity.fillFrom(identity{model: description})
	}

	p.lastIdentity = p.identity
	p.lastClass = inventory.GetClass()
	hardware := inventory.GetHardware()
	hardware.Vendor = p.identity.vendor
	hardware.Model = p.identity.model
	hardware.Serial = p.identity.serial
	hardware.Firmware = p.identity.firmware

	// The device's temperature is that of its hottest sensor.
	var temperatures []float64
	for key, s := range p.seriesByKey {
		if key[0] == series.SensorCelsius {
			temperatures = append(temperatures, s.GetValue())
		}
	}
	if len(temperatures) > 0 {
		p.addSeries(series.Temperature, slices.Max(temperatures))
		p.reading.AddFinding("Temperatures: %d, the highest %.0f °C.", len(temperatures), slices.Max(temperatures))
	}

	p.finishUPS()
	p.finishProblems()

	// An incomplete poll cannot show that the device's health is not monitored.
	if p.healthMonitored || len(inventory.GetUnread()) == 0 {
		p.portsOnly = !p.healthMonitored
	}
	p.equipment.PortsOnly = p.portsOnly
	if p.portsOnly {
		p.reading.AddFinding("Its health is not monitored, since no profile reads more than its ports. To add one: warren sources profiles add FILE")
	}
	p.reading.Findings = append(p.introFindings(), p.reading.Findings...)
}

// introFindings returns the first two sentences that the test of a source shows: what the device
// is, and which profiles fit it.
func (p *Poll) introFindings() []string {
	model := cmp.Or(p.identity.model, p.system.Description, "a device of unknown model")
	facts := []string{"class " + p.lastClass}
	if maker, _, _ := strings.Cut(p.identity.vendor, " "); !strings.Contains(strings.ToLower(model), strings.ToLower(maker)) {
		facts = append(facts, "made by "+p.identity.vendor)
	}
	for _, fact := range [][2]string{{"name", p.system.Name}, {"serial number", p.identity.serial}, {"firmware", p.identity.firmware}} {
		if fact[1] != "" {
			facts = append(facts, fact[0]+" "+fact[1])
		}
	}

	profiles := "Profiles: " + strings.Join(p.equipment.GetProfiles(), ", ") + "."
	if len(p.equipment.GetProfiles()) == 0 {
		profiles = "No profile fits. The agent may show this community or user only a part of its OIDs."
	}
	return []string{kind.Text(fmt.Sprintf("Found %.120s (%s).", model, strings.Join(facts, ", "))), kind.Text(profiles)}
}

// identity identifies a device's hardware and firmware.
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

// labelSet hands out unique label values. It maps each value to the number of times that it has
// been asked for.
type labelSet map[string]int

// uniqueLabel returns name as a label value that has not been handed out before. A repeated name
// becomes "name (2)", "name (3)" and so on. Unlike the rows' indexes, these numbers stay the same
// when the agent renumbers its table.
func (uses labelSet) uniqueLabel(name string) string {
	label := series.LabelValue(name)
	for uses[label] > 0 {
		uses[name]++
		label = series.LabelValue(fmt.Sprintf("%s (%d)", name, max(uses[name], 2)))
	}
	uses[label]++
	return label
}

// columnOIDs returns the OIDs of the columns with the given numbers. entry is the OID of the
// table's entry.
func columnOIDs(entry string, numbers ...int) []string {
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
