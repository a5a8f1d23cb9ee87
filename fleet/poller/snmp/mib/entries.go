package mib

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/poller/snmp/profile"
	"warren/fleet/series"
)

// answers are the values of the OIDs that a profile names.
type answers struct {
	scalars map[string]client.Value
	columns map[string]int // the place in each row
	rows    []client.Row
}

// fetch gets an OID that ends in 0 as a scalar, and walks any other as a column. One that has
// no rows may still be a single value in a table, so it is tried as a scalar too.
func (p *Poll) fetch(ctx context.Context, oids []string, wildcard string) (answers, error) {
	a := answers{scalars: map[string]client.Value{}, columns: map[string]int{}}
	expanded := func(oids []string) (out []string) {
		for _, oid := range oids {
			out = append(out, strings.ReplaceAll(oid, "*", wildcard))
		}
		return out
	}
	get := func(oids []string) error {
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
	err := get(scalars)
	if errors.Is(err, client.ErrTimeout) {
		return a, err
	}
	rows, broken := p.client.Walk(ctx, expanded(walked)...)
	for i, oid := range walked {
		if slices.ContainsFunc(rows, func(row client.Row) bool { return row.Cells[i].Exists() }) {
			a.columns[oid] = i
		} else {
			empty = append(empty, oid)
		}
	}
	a.rows = rows
	if broken != nil {
		return a, broken
	}
	return a, cmp.Or(err, get(empty))
}

// text fills in t for a row, or without one by the first row that has a value.
func (a answers) text(t profile.Text, row *client.Row) string {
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
	if part = profile.Cut(t.Match, part); part == "" {
		return ""
	}
	return kind.Text(t.Before + part + t.After)
}

// each gives the name and the text of each value of an entry. noun names one that has no name.
func (a answers) each(e profile.Entry, noun string, use func(name, value string, row *client.Row)) {
	column, isColumn := a.columns[e.OID]
	if v, exists := a.scalars[e.OID]; exists {
		use(series.LabelValue(cmp.Or(a.text(e.Name, nil), noun, "1")), profile.Cut(e.Match, v.Text()), nil)
	}
	taken := names{}
	for i := 0; isColumn && i < len(a.rows); i++ {
		if row := &a.rows[i]; row.Cells[column].Exists() && (e.Where.OID == "" || a.text(e.Where, row) != "") {
			name := a.text(e.Name, row)
			if row.Index == "0" && len(a.rows) == 1 { // a scalar that was written without its 0
				name = cmp.Or(name, noun)
			}
			use(taken.unique(cmp.Or(name, strings.TrimSpace(noun+" "+row.Index))), profile.Cut(e.Match, row.Cells[column].Text()), row)
		}
	}
}

func (p *Poll) readEntries(ctx context.Context, f *profile.Profile, wildcard string) error {
	var oids []string
	for _, t := range f.Inventory {
		oids = append(oids, t.OID)
	}
	for _, m := range f.Metrics {
		oids = append(oids, m.OID, m.Name.OID, m.Where.OID)
	}
	for _, c := range f.Components {
		oids = append(oids, c.OID, c.Name.OID, c.Where.OID, c.Detail.OID, c.Model.OID, c.Serial.OID)
	}
	for _, s := range f.States {
		oids = append(oids, s.OID, s.Name.OID, s.Where.OID)
	}
	slices.Sort(oids)
	a, err := p.fetch(ctx, slices.DeleteFunc(slices.Compact(oids), func(oid string) bool { return oid == "" }), wildcard)

	field := func(name string) string { return a.text(f.Inventory[name], nil) }
	p.found.fill(identity{field("vendor"), field("model"), field("serial"), field("firmware")})
	for _, m := range f.Metrics {
		p.addMetric(a, m, f.Strict)
	}
	for _, c := range f.Components {
		a.each(c.Entry, strings.ToUpper(c.Kind[:1])+c.Kind[1:], func(name, value string, row *client.Row) {
			part := component{
				kind: c.Kind, name: name, health: cmp.Or(c.Map[strings.ToLower(value)], "unknown"),
				detail: a.text(c.Detail, row), model: a.text(c.Model, row), serial: a.text(c.Serial, row),
			}
			if f.Strict && len(c.Map) > 0 && c.Map[strings.ToLower(value)] == "" {
				part.unlisted = value
			}
			p.addComponent(part)
		})
	}
	for _, s := range f.States {
		p.addStates(a, s)
	}
	return cmp.Or(err, p.stillThere(f.Name, len(a.scalars)+len(a.columns) > 0))
}

func (p *Poll) addMetric(a answers, m profile.Metric, strict bool) {
	var unlabelled []float64
	a.each(m.Entry, "", func(name, text string, _ *client.Row) {
		value, known := client.ParseNumber(text)
		if m.Map != nil {
			value, known = m.Map[strings.ToLower(text)]
			p.judge(p.profile, strings.TrimSpace(m.Metric+" "+m.OID[1:]+" "+name), known, value != 0 && isFlag(m.Metric))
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
			p.add(m.Metric, value, m.Label, name)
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
		p.add(m.Metric, value)
	}
}

func isFlag(metric string) bool {
	m, _ := profile.Known(metric)
	return m.Unit == series.Boolean
}

// maxComponents bounds those of one device.
const maxComponents = 1000

// component is a part that can fail, or a disk.
type component struct {
	profile, kind, name, health, detail, model, serial string
	// unlisted is a value of its state that a strict profile does not know.
	unlisted string
}

// addComponent merges c with one of the same name. A part that is absent has no health.
func (p *Poll) addComponent(c component) {
	order := []string{"unknown", "ok", "absent", "warning", "failed"}
	c.profile = p.profile
	switch i := slices.IndexFunc(p.components, func(other *component) bool { return other.name == c.name && other.kind == c.kind }); {
	case i >= 0:
		earlier := p.components[i]
		earlier.health = order[max(slices.Index(order, earlier.health), slices.Index(order, c.health))]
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

func (p *Poll) finishComponents() {
	disks := map[string]int{}
	others := map[string]int{}
	taken := names{}
	for _, c := range p.components {
		if c.health == "absent" && p.alarms[c.name] && (c.kind == "power supply" || c.kind == "fan") {
			c.health = "failed" // the device is still short of one
			c.detail = "removed after it failed"
		}
		level := slices.Index([]string{"ok", "warning", "failed"}, c.health)
		p.judge(c.profile, c.name, c.health != "unknown", level > 0)
		if c.health == "absent" {
			continue
		}
		name := taken.unique(c.name)
		if c.unlisted != "" {
			p.addUnlisted(name+": state", c.unlisted)
		}
		switch {
		case level < 0:
		case c.kind == "disk":
			p.flag(series.DiskFailing, level > 0, "disk", name)
		case c.kind == "array":
			p.flag(series.ArrayDegraded, level > 0, "array", name)
		default:
			p.add(series.ComponentFailing, float64(level), "component", name)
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
		p.reading.Found("Disks: %s.", tally(disks))
	}
	if len(others) > 0 {
		p.reading.Found("Components: %s.", tally(others))
	}
}
