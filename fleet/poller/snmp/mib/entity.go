package mib

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"

	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
)

// ENTITY-MIB (RFC 6933), ENTITY-SENSOR-MIB (RFC 3433), and Cisco's table of the same layout.
const (
	entPhysicalEntry    = ".1.3.6.1.2.1.47.1.1.1.1"
	entPhySensorEntry   = ".1.3.6.1.2.1.99.1.1.1"
	entSensorValueEntry = ".1.3.6.1.4.1.9.9.91.1.1.1.1"
)

// The classes of entities that can stand for the whole device.
const (
	chassisClass = 3
	stackClass   = 11
	moduleClass  = 9
)

// readEntity describes the first chassis that has a serial number. Other chassis, a stack or
// a module give the serial number and firmware where that has none.
func (p *Poll) readEntity(ctx context.Context) error {
	err := p.once("entity", func() error {
		indexes, err := p.mainEntities(ctx)
		if err != nil {
			return err
		}
		rows, err := p.client.Rows(ctx, indexes, columns(entPhysicalEntry, 5, 12, 13, 11, 10, 9, 2)...)
		if err != nil || len(rows) == 0 {
			return err
		}
		v := rows[max(0, slices.IndexFunc(rows, func(row client.Row) bool {
			return row.Cells[3].Text() != "" && row.Cells[0].Int() == rows[0].Cells[0].Int()
		}))].Cells
		p.chassis = identity{}
		p.chassis.fill(identity{v[1].Text(), v[2].Text(), v[3].Text(), cmp.Or(v[4].Text(), v[5].Text())})
		if v[0].Int() == chassisClass {
			p.chassis.fill(identity{model: v[6].Text()})
		}
		for _, row := range rows {
			p.chassis.fill(identity{serial: row.Cells[3].Text(), firmware: row.Cells[4].Text()})
		}
		return nil
	})
	p.found.fill(p.chassis)
	return err
}

// mainEntities gives a few indexes, the most telling first. Without classes, they are the first
// that have a serial number or a model.
func (p *Poll) mainEntities(ctx context.Context) (indexes []string, _ error) {
	rows, err := p.client.Walk(ctx, entPhysicalEntry+".5")
	for _, class := range []int{chassisClass, stackClass, moduleClass} {
		for _, row := range rows {
			if row.Cells[0].Int() == class {
				indexes = append(indexes, row.Index)
			}
		}
	}
	if err == nil && len(indexes) == 0 {
		rows, err = p.client.Walk(ctx, columns(entPhysicalEntry, 11, 13)...)
		for _, row := range rows {
			if row.Cells[0].Text()+row.Cells[1].Text() != "" {
				indexes = append(indexes, row.Index)
			}
		}
	}
	return indexes[:min(len(indexes), 8)], err
}

// transceiver matches the names of sensors that some switches call broken while their slot is empty.
var transceiver = regexp.MustCompile(`(?i)[sx]fp|transceiver|xcvr|optic|\bDOM\b`)

// maxSensors bounds those of one table. A router has several in each transceiver.
const maxSensors = 500

func (p *Poll) readSensors(ctx context.Context, entry string) error {
	rows, err := p.client.Walk(ctx, columns(entry, 1, 2, 3, 4, 5)...)
	units := map[int]string{3: "V", 4: "V", 5: "A", 6: "W", 7: "Hz", 8: "°C", 9: "% humidity", 10: "rpm", 14: "dBm"}
	rows = slices.DeleteFunc(rows, func(row client.Row) bool { return units[row.Cells[0].Int()] == "" })
	if len(rows) > maxSensors {
		p.reading.Omitted["sensor"] += len(rows) - maxSensors
		rows = rows[:maxSensors]
	}
	var unnamed []string
	for _, row := range rows {
		if p.sensorNames[row.Index] == "" {
			unnamed = append(unnamed, row.Index)
		}
	}
	named, unread := p.client.Rows(ctx, unnamed, columns(entPhysicalEntry, 7, 2)...)
	for _, row := range named {
		p.sensorNames[row.Index] = cmp.Or(row.Cells[0].Text(), row.Cells[1].Text(), "Sensor "+row.Index)
	}
	taken := names{}
	for _, row := range rows {
		name := p.sensorNames[row.Index]
		unit := units[row.Cells[0].Int()]
		status := row.Cells[4]
		if name == "" {
			continue
		}
		metric, label := series.SensorValue, "name"
		switch unit {
		case "°C":
			metric, label = series.SensorCelsius, "sensor"
		case "rpm":
			metric, label = series.FanRPM, "fan"
		default:
			name += " (" + unit + ")"
		}
		name = taken.unique(name)
		switch status.Int() {
		case 0, 1, 2: // untold, ok, and unavailable, as that of an empty slot is
		case 3:
			if !transceiver.MatchString(name) {
				p.addProblem(kind.Warning, name+": the sensor is broken")
			}
		default:
			p.addUnlisted(name+": state", status.Text())
		}
		// Scale 9 is units, and each step a factor of 1,000. A billion means an overflow.
		exponent := 3*(cmp.Or(row.Cells[1].Int(), 9)-9) - max(row.Cells[2].Int(), 0)
		if value, ok := row.Cells[3].Number(); ok && math.Abs(value) < 1e9 && (status.Int() == 1 || !status.Exists()) {
			p.add(metric, value*math.Pow10(max(exponent, 0))/math.Pow10(max(-exponent, 0)), label, name)
		}
	}
	return cmp.Or(err, unread)
}
