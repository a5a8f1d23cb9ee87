package mib

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
	"warren/programs/poller/snmp/profile"
)

// answers are the values of the OIDs that a profile names.
type answers struct {
	scalars map[string]client.Value
	columns map[string]int // maps a column's OID to its position in each row
	rows    []client.Row
}

// fetch gets each OID that ends in 0 as a scalar, and walks each other OID as a column. An OID
// without rows may still be a single value in a table, so it is then tried as a scalar too.
func (p *Poll) fetch(ctx context.Context, oids []string, wildcard string) (answers, error) {
	a := answers{scalars: map[string]client.Value{}, columns: map[string]int{}}
	expanded := func(oids []string) (result []string) {
		for _, oid := range oids {
			result = append(result, strings.ReplaceAll(oid, "*", wildcard))
		}
		return result
	}
	getScalars := func(oids []string) error {
		values, err := p.client.Get(ctx, expanded(oids)...)
		for i, v := range values {
			if v.Exists() {
				a.scalars[oids[i]] = v
			}
		}
		return err
	}
	var scalars, walked, empty []string
	for _, oid := range oids {
		if strings.HasSuffix(oid, ".0") {
			scalars = append(scalars, oid)
		} else {
			walked = append(walked, oid)
		}
	}
	err := getScalars(scalars)
	if errors.Is(err, client.ErrTimeout) {
		return a, err
	}
	rows, walkErr := p.client.Walk(ctx, expanded(walked)...)
	for i, oid := range walked {
		if slices.ContainsFunc(rows, func(row client.Row) bool { return row.Cells[i].Exists() }) {
			a.columns[oid] = i
		} else {
			empty = append(empty, oid)
		}
	}
	a.rows = rows
	if walkErr != nil {
		return a, walkErr
	}
	emptyErr := getScalars(empty)
	return a, cmp.Or(err, emptyErr)
}

// expand fills in the template t for a row. If row is nil, it uses the first row that has a value.
// It returns "" if the value is empty.
func (a answers) expand(t profile.Text, row *client.Row) string {
	var part string
	switch column, isColumn := a.columns[t.OID]; {
	case t.Index && row != nil:
		part = row.Index
	case t.OID == "":
		return kind.Text(t.Before + t.After)
	case !isColumn:
		part = a.scalars[t.OID].Text()
	case row != nil:
		part = row.Cells[column].Text()
	default:
		for i := 0; i < len(a.rows) && part == ""; i++ {
			part = a.rows[i].Cells[column].Text()
		}
	}
	part = profile.Cut(t.Match, part)
	if part == "" {
		return ""
	}
	return kind.Text(t.Before + part + t.After)
}

// eachValue calls use with the name and the text of each value of an entry. row is nil for a
// scalar. noun names a value for which the entry gives no name.
func (a answers) eachValue(e profile.Entry, noun string, use func(name, value string, row *client.Row)) {
	column, isColumn := a.columns[e.OID]
	if v, exists := a.scalars[e.OID]; exists {
		name := series.LabelValue(cmp.Or(a.expand(e.Name, nil), noun, "1"))
		use(name, profile.Cut(e.Match, v.Text()), nil)
	}
	if !isColumn {
		return
	}
	taken := labelSet{}
	for i := range a.rows {
		row := &a.rows[i]
		selected := e.Where.OID == "" || a.expand(e.Where, row) != ""
		if !row.Cells[column].Exists() || !selected {
			continue
		}
		name := a.expand(e.Name, row)
		if row.Index == "0" && len(a.rows) == 1 { // a scalar that was written without its 0
			name = cmp.Or(name, noun)
		}
		name = taken.claim(cmp.Or(name, strings.TrimSpace(noun+" "+row.Index)))
		use(name, profile.Cut(e.Match, row.Cells[column].Text()), row)
	}
}

// readEntries fetches all OIDs that a profile's YAML names, and adds its inventory, metrics,
// components and states.
func (p *Poll) readEntries(ctx context.Context, prof *profile.Profile, wildcard string) error {
	var oids []string
	for _, t := range prof.Inventory {
		oids = append(oids, t.OID)
	}
	for _, m := range prof.Metrics {
		oids = append(oids, m.OID, m.Name.OID, m.Where.OID)
	}
	for _, c := range prof.Components {
		oids = append(oids, c.OID, c.Name.OID, c.Where.OID, c.Detail.OID, c.Model.OID, c.Serial.OID)
	}
	for _, s := range prof.States {
		oids = append(oids, s.OID, s.Name.OID, s.Where.OID)
	}
	slices.Sort(oids)
	oids = slices.DeleteFunc(slices.Compact(oids), func(oid string) bool { return oid == "" })
	a, err := p.fetch(ctx, oids, wildcard)

	field := func(name string) string { return a.expand(prof.Inventory[name], nil) }
	p.found.fillFrom(identity{field("vendor"), field("model"), field("serial"), field("firmware")})
	for _, m := range prof.Metrics {
		p.addMetric(a, m, prof.Strict)
	}
	for _, c := range prof.Components {
		a.eachValue(c.Entry, strings.ToUpper(c.Kind[:1])+c.Kind[1:], func(name, value string, row *client.Row) {
			part := component{
				kind: c.Kind, name: name, health: cmp.Or(c.Map[strings.ToLower(value)], "unknown"),
				detail: a.expand(c.Detail, row), model: a.expand(c.Model, row), serial: a.expand(c.Serial, row),
			}
			if prof.Strict && len(c.Map) > 0 && c.Map[strings.ToLower(value)] == "" {
				part.unlisted = value
			}
			p.addComponent(part)
		})
	}
	for _, s := range prof.States {
		p.addStates(a, s)
	}
	presenceErr := p.trackPresence(prof.Name, len(a.scalars)+len(a.columns) > 0)
	return cmp.Or(err, presenceErr)
}

// addMetric adds the series of one metric of a profile. If the metric has no label and there are
// several values, it keeps the worst.
func (p *Poll) addMetric(a answers, m profile.Metric, strict bool) {
	var unlabelled []float64
	a.eachValue(m.Entry, "", func(name, text string, _ *client.Row) {
		value, known := client.ParseNumber(text)
		if m.Map != nil {
			value, known = m.Map[strings.ToLower(text)]
			p.trackHealth(p.profile, strings.TrimSpace(m.Metric+" "+m.OID[1:]+" "+name), known, value != 0 && isFlag(m.Metric))
			if strict && !known && text != "" {
				p.addUnlisted(enumerationOf(m, name), text)
			}
		}
		if divisor := math.Round(1 / m.Scale); divisor*m.Scale == 1 {
			value /= divisor // 21 × 0.01 is not 0.21
		} else {
			value *= m.Scale
		}
		if known && m.Label == "" {
			unlabelled = append(unlabelled, value)
		} else if known {
			p.addSeries(m.Metric, value, m.Label, name)
		}
	})
	// The first value counts, so the worst goes first: the emptiest battery, or the busiest processor.
	switch m.Metric {
	case series.Battery, series.BatterySeconds:
		slices.Sort(unlabelled)
	case series.CPUUsed, series.MemoryUsed, series.Temperature:
		slices.Sort(unlabelled)
		slices.Reverse(unlabelled)
	}
	for _, value := range unlabelled {
		p.addSeries(m.Metric, value)
	}
}

func isFlag(metric string) bool {
	m, _ := profile.LookupMetric(metric)
	return m.Unit == series.Boolean
}

// maxComponents bounds the components of one device.
const maxComponents = 1000

// component is a part that can fail, or a disk.
type component struct {
	profile, kind, name, health, detail, model, serial string
	// unlisted is a value of the component's state that a strict profile does not know.
	unlisted string
}

// addComponent adds c, or merges it into the component of the same name and kind, which gets the
// worse of the two healths.
func (p *Poll) addComponent(c component) {
	bestToWorst := []string{"unknown", "ok", "absent", "warning", "failed"}
	c.profile = p.profile
	switch i := slices.IndexFunc(p.components, func(other *component) bool { return other.name == c.name && other.kind == c.kind }); {
	case i >= 0:
		earlier := p.components[i]
		earlier.health = bestToWorst[max(slices.Index(bestToWorst, earlier.health), slices.Index(bestToWorst, c.health))]
		earlier.detail = cmp.Or(earlier.detail, c.detail)
		earlier.model = cmp.Or(earlier.model, c.model)
		earlier.serial = cmp.Or(earlier.serial, c.serial)
		earlier.unlisted = cmp.Or(earlier.unlisted, c.unlisted)
	case len(p.components) == maxComponents:
		p.reading.Omitted["component"]++
	default:
		p.components = append(p.components, &c)
	}
}

// finishComponents adds the series and the inventory of all components. It leaves out the absent
// ones, except for a power supply or fan that was removed after it had failed.
func (p *Poll) finishComponents() {
	disks := map[string]int{}
	others := map[string]int{}
	taken := labelSet{}
	for _, c := range p.components {
		isSupplyOrFan := c.kind == "power supply" || c.kind == "fan"
		if c.health == "absent" && p.knownBad[c.name] && isSupplyOrFan {
			c.health = "failed" // the device is still short of one
			c.detail = "removed after it failed"
		}
		level := slices.Index([]string{"ok", "warning", "failed"}, c.health)
		p.trackHealth(c.profile, c.name, c.health != "unknown", level > 0)
		if c.health == "absent" {
			continue
		}
		name := taken.claim(c.name)
		if c.unlisted != "" {
			p.addUnlisted(name+": state", c.unlisted)
		}
		switch {
		case level < 0:
		case c.kind == "disk":
			p.addFlag(series.DiskFailing, level > 0, "disk", name)
		case c.kind == "array":
			p.addFlag(series.ArrayDegraded, level > 0, "array", name)
		default:
			p.addSeries(series.ComponentFailing, float64(level), "component", name)
		}
		if c.kind != "disk" {
			others[c.health]++
			p.equipment.Components = append(p.equipment.Components, &fleetv1.Component{Kind: c.kind, Name: name, Health: c.health, Detail: c.detail})
			continue
		}
		disk := &fleetv1.Disk{Name: name, Model: c.model, Serial: c.serial, HealthDetail: c.detail}
		disk.Health = map[string]string{"ok": "ok", "warning": "failing", "failed": "failing"}[c.health]
		disk.HealthDetail = cmp.Or(c.detail, map[string]string{"warning": "the device warns of it", "unknown": "the device does not tell"}[c.health])
		disks[cmp.Or(disk.GetHealth(), "of unknown health")]++
		p.reading.Inventory.Disks = append(p.reading.Inventory.Disks, disk)
	}
	if len(disks) > 0 {
		p.reading.Found("Disks: %s.", formatCounts(disks))
	}
	if len(others) > 0 {
		p.reading.Found("Components: %s.", formatCounts(others))
	}
}
