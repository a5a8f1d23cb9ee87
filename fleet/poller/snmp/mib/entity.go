package mib

import (
	"cmp"
	"context"
	"math"
	"slices"

	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
)

// ENTITY-MIB (RFC 6933), ENTITY-SENSOR-MIB (RFC 3433), and Cisco's table of the same layout.
const (
	entPhysicalEntry    = ".1.3.6.1.2.1.47.1.1.1.1"
	entPhySensorEntry   = ".1.3.6.1.2.1.99.1.1.1"
	entSensorValueEntry = ".1.3.6.1.4.1.9.9.91.1.1.1.1"
)

// readEntity describes the first chassis that has a serial number. A stack or a module stands
// in where there is no chassis, and gives the firmware where the chassis has none.
func (p *Poll) readEntity(ctx context.Context) error {
	err := p.once("entity", func() error {
		rows, err := p.client.Walk(ctx, entPhysicalEntry+".5")
		if err == nil && len(rows) == 0 {
			rows, err = p.client.Walk(ctx, columns(entPhysicalEntry, 11, 13)...)
		}
		if err != nil || len(rows) == 0 {
			return err
		}
		var indexes []string
		chassis := 0
		for _, class := range []int{3, 11, 9} { // chassis, stack, module
			for _, row := range rows {
				if row.Cells[0].Int() == class && len(indexes) < 8 {
					indexes = append(indexes, row.Index)
				}
			}
			if class == 3 {
				chassis = len(indexes)
			}
		}
		if len(indexes) == 0 {
			indexes = []string{rows[0].Index}
		}
		if rows, err = p.client.Rows(ctx, indexes, columns(entPhysicalEntry, 12, 13, 11, 10, 9, 2)...); err != nil || len(rows) == 0 {
			return err
		}
		best := max(slices.IndexFunc(rows, func(row client.Row) bool {
			return row.Cells[2].Text() != "" && (chassis == 0 || slices.Contains(indexes[:chassis], row.Index))
		}), 0)
		v := rows[best].Cells
		p.chassis = identity{}
		p.chassis.fill(identity{v[0].Text(), v[1].Text(), v[2].Text(), cmp.Or(v[3].Text(), v[4].Text())})
		if chassis > 0 {
			p.chassis.fill(identity{model: v[5].Text()})
		}
		for _, row := range rows {
			p.chassis.fill(identity{serial: row.Cells[2].Text(), firmware: row.Cells[3].Text()})
		}
		return nil
	})
	p.found.fill(p.chassis)
	return err
}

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
		name, unit, status := p.sensorNames[row.Index], units[row.Cells[0].Int()], row.Cells[4]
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
		// Scale 9 is units, and each step a factor of 1,000. A billion means an overflow.
		exponent := 3*(cmp.Or(row.Cells[1].Int(), 9)-9) - max(row.Cells[2].Int(), 0)
		if value, ok := row.Cells[3].Number(); ok && math.Abs(value) < 1e9 && (status.Int() == 1 || !status.Exists()) {
			p.add(metric, value*math.Pow10(max(exponent, 0))/math.Pow10(max(-exponent, 0)), label, name)
		}
	}
	return cmp.Or(err, unread)
}
