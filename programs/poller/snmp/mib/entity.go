package mib

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"

	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/snmp/client"
)

// ENTITY-MIB (RFC 6933), ENTITY-SENSOR-MIB (RFC 3433), and Cisco's table of the same layout.
const (
	entPhysicalEntry    = ".1.3.6.1.2.1.47.1.1.1.1"
	entPhySensorEntry   = ".1.3.6.1.2.1.99.1.1.1"
	entSensorValueEntry = ".1.3.6.1.4.1.9.9.91.1.1.1.1"
)

// These values of entPhysicalClass mark the entities that can stand for the whole device.
const (
	chassisClass = 3
	stackClass   = 11
	moduleClass  = 9
)

// readEntity takes the device's identity from the first chassis that has a serial number. If the
// serial number or the firmware is still missing after that, it comes from another chassis, a stack
// or a module.
func (p *Poll) readEntity(ctx context.Context) error {
	err := p.readOncePerRenewal("entity", func() error {
		indexes, err := p.readMainEntities(ctx)
		if err != nil {
			return err
		}

		// The positions of the columns in a row.
		const (
			class = iota
			vendor
			model
			serial
			software
			firmware
			description
		)
		rows, err := p.client.Rows(ctx, indexes, columnOIDs(entPhysicalEntry, 5, 12, 13, 11, 10, 9, 2)...)
		if err != nil || len(rows) == 0 {
			return err
		}

		// The rows are sorted by preference, so the first row has the best class. Take the first
		// entity of that class that has a serial number, or else the first row.
		firstWithSerial := slices.IndexFunc(rows, func(row client.Row) bool {
			return row.Cells[serial].Text() != "" && row.Cells[class].Int() == rows[0].Cells[class].Int()
		})
		cells := rows[max(0, firstWithSerial)].Cells
		p.chassisIdentity = identity{}
		p.chassisIdentity.fillFrom(identity{
			vendor: cells[vendor].Text(), model: cells[model].Text(), serial: cells[serial].Text(),
			firmware: cmp.Or(cells[software].Text(), cells[firmware].Text()),
		})
		if cells[class].Int() == chassisClass {
			p.chassisIdentity.fillFrom(identity{model: cells[description].Text()})
		}

		for _, row := range rows {
			p.chassisIdentity.fillFrom(identity{serial: row.Cells[serial].Text(), firmware: row.Cells[software].Text()})
		}
		return nil
	})
	p.identity.fillFrom(p.chassisIdentity)
	return err
}

// readMainEntities returns the indexes of up to eight entities that can stand for the device: chassis
// first, then stacks and modules. If there are none, it returns the first entities that have a
// serial number or a model.
func (p *Poll) readMainEntities(ctx context.Context) (indexes []string, _ error) {
	// Column 5 is entPhysicalClass.
	rows, err := p.client.Walk(ctx, entPhysicalEntry+".5")
	for _, class := range []int{chassisClass, stackClass, moduleClass} {
		for _, row := range rows {
			if row.Cells[0].Int() == class {
				indexes = append(indexes, row.Index)
			}
		}
	}

	// Fall back to the columns of serial number and model.
	if err == nil && len(indexes) == 0 {
		rows, err = p.client.Walk(ctx, columnOIDs(entPhysicalEntry, 11, 13)...)
		for _, row := range rows {
			if row.Cells[0].Text()+row.Cells[1].Text() != "" {
				indexes = append(indexes, row.Index)
			}
		}
	}

	return indexes[:min(len(indexes), 8)], err
}

// transceiverName matches the names of transceivers' sensors. Some switches report these sensors as
// broken while the slot is empty.
var transceiverName = regexp.MustCompile(`(?i)[sx]fp|transceiver|xcvr|optic|\bDOM\b`)

// maxSensors bounds the sensors of one table. A router has several sensors in each transceiver.
const maxSensors = 500

// readSensors reads a table of sensors whose columns are type, scale, precision, value and status.
// It names each sensor after its entity.
func (p *Poll) readSensors(ctx context.Context, entry string) error {
	rows, err := p.client.Walk(ctx, columnOIDs(entry, 1, 2, 3, 4, 5)...)
	unitByType := map[int]string{3: "V", 4: "V", 5: "A", 6: "W", 7: "Hz", 8: "°C", 9: "% humidity", 10: "rpm", 14: "dBm"}
	rows = slices.DeleteFunc(rows, func(row client.Row) bool { return unitByType[row.Cells[0].Int()] == "" })
	if len(rows) > maxSensors {
		p.reading.Omitted["sensor"] += len(rows) - maxSensors
		rows = rows[:maxSensors]
	}

	// Read the names that are not known yet, from the entity's name or else its description.
	var unnamed []string
	for _, row := range rows {
		if p.sensorNames[row.Index] == "" {
			unnamed = append(unnamed, row.Index)
		}
	}
	nameRows, namesErr := p.client.Rows(ctx, unnamed, columnOIDs(entPhysicalEntry, 7, 2)...)
	for _, row := range nameRows {
		p.sensorNames[row.Index] = cmp.Or(row.Cells[0].Text(), row.Cells[1].Text(), "Sensor "+row.Index)
	}

	labels := labelSet{}
	for _, row := range rows {
		name := p.sensorNames[row.Index]
		unit := unitByType[row.Cells[0].Int()]
		status := row.Cells[4]
		if name == "" {
			continue
		}

		metric := series.SensorValue
		label := "name"
		switch unit {
		case "°C":
			metric = series.SensorCelsius
			label = "sensor"
		case "rpm":
			metric = series.FanRPM
			label = "fan"
		default:
			name += " (" + unit + ")"
		}
		name = labels.uniqueLabel(name)

		switch status.Int() {
		case 0, 1, 2: // not given, ok, and unavailable, which is the status of an empty slot
		case 3: // nonoperational
			if !transceiverName.MatchString(name) {
				p.addProblem(kind.Warning, name+": the sensor is broken")
			}
		default:
			p.addUnlistedValue(name+": state", status.Text())
		}

		// A scale of 9 means plain units, and each step from there is a factor of 1,000.
		scale := cmp.Or(row.Cells[1].Int(), 9)
		decimals := max(row.Cells[2].Int(), 0)
		exponent := 3*(scale-9) - decimals
		working := status.Int() == 1 || !status.Exists()
		// A value of a billion, positive or negative, means an overflow.
		if value, ok := row.Cells[3].Number(); ok && math.Abs(value) < 1e9 && working {
			p.addSeries(metric, value*math.Pow10(max(exponent, 0))/math.Pow10(max(-exponent, 0)), label, name)
		}
	}
	return cmp.Or(err, namesErr)
}
