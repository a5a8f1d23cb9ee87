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

// answers holds the agent's values for the OIDs that a profile names.
type answers struct {
	// scalars maps an OID to its value.
	scalars          map[string]client.Value
	positionByColumn map[string]int // maps a column's OID to its position in each row
	rows             []client.Row
}

// fetchOIDs reads the given OIDs, with wildcard in place of "*". It gets each OID that ends in ".0"
// as a scalar, and walks each other OID as a column. If a walk finds no rows, the OID may be that
// of a single cell in a table, so it is then tried as a scalar too.
func (p *Poll) fetchOIDs(ctx context.Context, oids []string, wildcard string) (answers, error) {
	a := answers{scalars: map[string]client.Value{}, positionByColumn: map[string]int{}}
	fillWildcard := func(oids []string) (result []string) {
		for _, oid := range oids {
			result = append(result, strings.ReplaceAll(oid, "*", wildcard))
		}
		return result
	}
	getScalars := func(oids []string) error {
		values, err := p.client.Get(ctx, fillWildcard(oids)...)
		for i, v := range values {
			if v.Exists() {
				a.scalars[oids[i]] = v
			}
		}
		return err
	}

	var scalarOIDs, columnsToWalk, emptyColumns []string
	for _, oid := range oids {
		if strings.HasSuffix(oid, ".0") {
			scalarOIDs = append(scalarOIDs, oid)
		} else {
			columnsToWalk = append(columnsToWalk, oid)
		}
	}

	err := getScalars(scalarOIDs)
	if errors.Is(err, client.ErrTimeout) {
		return a, err
	}

	rows, walkErr := p.client.Walk(ctx, fillWildcard(columnsToWalk)...)
	for i, oid := range columnsToWalk {
		if slices.ContainsFunc(rows, func(row client.Row) bool { return row.Cells[i].Exists() }) {
			a.positionByColumn[oid] = i
		} else {
			emptyColumns = append(emptyColumns, oid)
		}
	}
	a.rows = rows
	if walkErr != nil {
		return a, walkErr
	}

	emptyErr := getScalars(emptyColumns)
	return a, cmp.Or(err, emptyErr)
}

// expandText fills in the template t for a row. If row is nil and t names a column, it uses the
// first row that has a value. If the value is empty, the whole result is "".
func (a answers) expandText(t profile.Text, row *client.Row) string {
	var value string
	switch column, isColumn := a.positionByColumn[t.OID]; {
	case t.Index && row != nil:
		value = row.Index
	// The template is a constant text.
	case t.OID == "":
		return kind.Text(t.Before + t.After)
	case !isColumn:
		value = a.scalars[t.OID].Text()
	case row != nil:
		value = row.Cells[column].Text()
	default:
		for i := 0; i < len(a.rows) && value == ""; i++ {
			value = a.rows[i].Cells[column].Text()
		}
	}

	value = profile.Extract(t.Match, value)
	if value == "" {
		return ""
	}
	return kind.Text(t.Before + value + t.After)
}

// forEachValue calls use with the name, the text and the row of each value of an entry. row is nil
// for a scalar. If the entry gives a value no name, the name is made of defaultName and the row's
// index.
func (a answers) forEachValue(e profile.Entry, defaultName string, use func(name, value string, row *client.Row)) {
	column, isColumn := a.positionByColumn[e.OID]
	if v, exists := a.scalars[e.OID]; exists {
		name := series.LabelValue(cmp.Or(a.expandText(e.Name, nil), defaultName, "1"))
		use(name, profile.Extract(e.Match, v.Text()), nil)
	}
	if !isColumn {
		return
	}

	labels := labelSet{}
	for i := range a.rows {
		row := &a.rows[i]
		// An entry with a condition (Where) applies only to the rows for which that condition gives
		// a value.
		selected := e.Where.OID == "" || a.expandText(e.Where, row) != ""
		if !row.Cells[column].Exists() || !selected {
			continue
		}

		name := a.expandText(e.Name, row)
		if row.Index == "0" && len(a.rows) == 1 { // the profile names a scalar without its final ".0"
			name = cmp.Or(name, defaultName)
		}
		name = labels.uniqueLabel(cmp.Or(name, strings.TrimSpace(defaultName+" "+row.Index)))
		use(name, profile.Extract(e.Match, row.Cells[column].Text()), row)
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
	a, err := p.fetchOIDs(ctx, oids, wildcard)

	field := func(name string) string { return a.expandText(prof.Inventory[name], nil) }
	p.identity.fillFrom(identity{field("vendor"), field("model"), field("serial"), field("firmware")})
	for _, m := range prof.Metrics {
		p.addMetric(a, m, prof.Strict)
	}

	for _, c := range prof.Components {
		a.forEachValue(c.Entry, strings.ToUpper(c.Kind[:1])+c.Kind[1:], func(name, value string, row *client.Row) {
			part := component{
				kind: c.Kind, name: name, health: cmp.Or(c.Map[strings.ToLower(value)], "unknown"),
				detail: a.expandText(c.Detail, row), model: a.expandText(c.Model, row), serial: a.expandText(c.Serial, row),
			}
			if prof.Strict && len(c.Map) > 0 && c.Map[strings.ToLower(value)] == "" {
				part.unlistedState = value
			}
			p.addComponent(part)
		})
	}

	for _, s := range prof.States {
		p.addStates(a, s)
	}
	presenceErr := p.trackPresence(prof.Name, len(a.scalars)+len(a.positionByColumn) > 0)
	return cmp.Or(err, presenceErr)
}

// addMetric adds the series for one metric of a profile. If the metric has no label but several
// values, only one value can be kept. For batteries, processors, memory and temperature, that is
// the worst value.
func (p *Poll) addMetric(a answers, m profile.Metric, strict bool) {
	var unlabelled []float64
	a.forEachValue(m.Entry, "", func(name, text string, _ *client.Row) {
		value, isKnown := client.ParseNumber(text)
		// A metric with a map translates each value of an enumeration to a number. In a strict
		// profile, a value that the map lacks is a problem.
		if m.Map != nil {
			value, isKnown = m.Map[strings.ToLower(text)]
			p.trackHealth(p.profileName, strings.TrimSpace(m.Metric+" "+m.OID[1:]+" "+name), isKnown, value != 0 && isFlag(m.Metric))
			if strict && !isKnown && text != "" {
				p.addUnlistedValue(metricEnumName(m, name), text)
			}
		}

		// Divide by the inverse of the scale where that is a whole number, since 21 × 0.01 is not
		// exactly 0.21 in floating point.
		if divisor := math.Round(1 / m.Scale); divisor*m.Scale == 1 {
			value /= divisor
		} else {
			value *= m.Scale
		}

		if isKnown && m.Label == "" {
			unlabelled = append(unlabelled, value)
		} else if isKnown {
			p.addSeries(m.Metric, value, m.Label, name)
		}
	})

	// addSeries keeps only the first value, so put the worst first: the emptiest battery, or the
	// busiest processor.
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

// isFlag reports whether the metric's values are 1 or 0.
func isFlag(metric string) bool {
	m, _ := profile.LookupMetric(metric)
	return m.Unit == series.Boolean
}

// maxComponents bounds the components of one device.
const maxComponents = 1000

// component is a part of the device that can fail, such as a fan or a disk.
type component struct {
	profile, kind, name, health, detail, model, serial string
	// unlistedState is the component's state as the agent gave it, if a strict profile does not
	// list that state.
	unlistedState string
}

// addComponent adds c to the poll's components. If a component of the same name and kind exists
// already, the two are merged, and the worse health wins.
func (p *Poll) addComponent(c component) {
	bestToWorst := []string{"unknown", "ok", "absent", "warning", "failed"}
	c.profile = p.profileName

	switch i := slices.IndexFunc(p.components, func(other *component) bool { return other.name == c.name && other.kind == c.kind }); {
	case i >= 0:
		earlier := p.components[i]
		earlier.health = bestToWorst[max(slices.Index(bestToWorst, earlier.health), slices.Index(bestToWorst, c.health))]
		earlier.detail = cmp.Or(earlier.detail, c.detail)
		earlier.model = cmp.Or(earlier.model, c.model)
		earlier.serial = cmp.Or(earlier.serial, c.serial)
		earlier.unlistedState = cmp.Or(earlier.unlistedState, c.unlistedState)
	case len(p.components) == maxComponents:
		p.reading.Omitted["component"]++
	default:
		p.components = append(p.components, &c)
	}
}

// finishComponents adds all components to the series and the inventory. It leaves out absent
// components, except for a power supply or fan that was removed after it had failed.
func (p *Poll) finishComponents() {
	disksByHealth := map[string]int{}
	othersByHealth := map[string]int{}
	labels := labelSet{}

	for _, c := range p.components {
		isSupplyOrFan := c.kind == "power supply" || c.kind == "fan"
		if c.health == "absent" && p.knownBad[c.name] && isSupplyOrFan {
			c.health = "failed" // the device still lacks a working one
			c.detail = "removed after it failed"
		}

		// level is -1 for a component that is absent or of unknown health.
		level := slices.Index([]string{"ok", "warning", "failed"}, c.health)
		p.trackHealth(c.profile, c.name, c.health != "unknown", level > 0)
		if c.health == "absent" {
			continue
		}

		name := labels.uniqueLabel(c.name)
		if c.unlistedState != "" {
			p.addUnlistedValue(name+": state", c.unlistedState)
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
			othersByHealth[c.health]++
			p.equipment.Components = append(p.equipment.Components, &fleetv1.Component{Kind: c.kind, Name: name, Health: c.health, Detail: c.detail})
			continue
		}

		disk := &fleetv1.Disk{Name: name, Model: c.model, Serial: c.serial, HealthDetail: c.detail}
		disk.Health = map[string]string{"ok": "ok", "warning": "failing", "failed": "failing"}[c.health]
		disk.HealthDetail = cmp.Or(c.detail, map[string]string{"warning": "the device warns of it", "unknown": "the device does not tell"}[c.health])
		disksByHealth[cmp.Or(disk.GetHealth(), "of unknown health")]++
		p.reading.Inventory.Disks = append(p.reading.Inventory.Disks, disk)
	}

	if len(disksByHealth) > 0 {
		p.reading.AddFinding("Disks: %s.", formatCounts(disksByHealth))
	}
	if len(othersByHealth) > 0 {
		p.reading.AddFinding("Components: %s.", formatCounts(othersByHealth))
	}
}
