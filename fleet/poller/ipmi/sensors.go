package ipmi

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/command/sensor"
	"github.com/bougou/go-ipmi/pkg/types"

	"warren/fleet/poller/internal/server"
)

// maxRecords bounds the repository of sensor data records.
const maxRecords = 1000

// repository is what has been read of the sensor data records.
type repository struct {
	// version is what the controller says of the repository; it changes with the records.
	version string
	sensors []types.Sensor
	// next is the record to go on with, so that a slow controller is read over several polls.
	next, count uint16
	err         error
}

const lastRecord = 0xffff

func (repo *repository) read(ctx context.Context, c *client.Client) error {
	info, err := c.GetSDRRepoInfo(ctx)
	if err != nil {
		return err
	}
	if version := fmt.Sprint(info.RecordCount, info.MostRecentAdditionTime.Unix(), info.MostRecentEraseTime.Unix()); version != repo.version {
		*repo = repository{version: version}
	}
	for ; info.RecordCount > 0 && repo.next != lastRecord; repo.count++ {
		if repo.count == maxRecords {
			return fmt.Errorf("only %d sensor data records are read", maxRecords)
		}
		record, err := c.GetSDR(ctx, repo.next)
		if err != nil {
			return fmt.Errorf("a sensor data record is missing: %v", err) //nolint:errorlint // it must not pass for a controller without sensors
		}
		repo.next = record.NextRecordID
		repo.err = cmp.Or(repo.err, guard(func() error { return repo.add(record.RecordData) }))
	}
	return repo.err
}

func (repo *repository) add(record []byte) error {
	if t := types.SDRRecordType(record[3]); t != types.SDRRecordTypeFullSensor && t != types.SDRRecordTypeCompactSensor {
		return nil
	}
	sdr, err := types.ParseSDR(record, 0)
	if err != nil {
		return errMalformed
	}
	s := types.Sensor{HasAnalogReading: sdr.HasAnalogReading()}
	if r := sdr.Full; r != nil {
		s.GeneratorID = r.GeneratorID
		s.Number = uint8(r.SensorNumber)
		s.Name = string(r.IDStringBytes)
		s.SensorType = r.SensorType
		s.EventReadingType = r.SensorEventReadingType
		s.SensorUnit = r.SensorUnit
		s.Threshold.LinearizationFunc = r.LinearizationFunc
		s.Threshold.ReadingFactors = r.ReadingFactors
	} else {
		r := sdr.Compact
		s.GeneratorID = r.GeneratorID
		s.Number = uint8(r.SensorNumber)
		s.Name = string(r.IDStringBytes)
		s.SensorType = r.SensorType
		s.EventReadingType = r.SensorEventReadingType
	}
	s.Name = strings.Trim(s.Name, "\x00 ")
	if !slices.ContainsFunc(repo.sensors, func(other types.Sensor) bool { return other.GeneratorID == s.GeneratorID && other.Number == s.Number }) {
		repo.sensors = append(repo.sensors, s)
	}
	return nil
}

// wholeServer matches the names of sensors that measure what all of a server draws.
var wholeServer = regexp.MustCompile(`(?i)consum|total|system|sys.?p|meter|^(pwr|power)( in(put)?)?$`)

func (p *prober) readSensors(ctx context.Context, c *client.Client, state *server.State) error {
	unread := p.records.read(ctx, c)
	for _, s := range p.records.sensors {
		kind, watts := kindOf(s.SensorType), s.HasAnalogReading && s.SensorUnit.BaseUnit == types.SensorUnitType_Watts
		if uint8(s.GeneratorID.OwnerID()) != types.BMC_SA || kind == "" && !watts {
			continue
		}
		at := (&client.CommandContext{}).WithResponderLUN(uint8(s.GeneratorID.LUN()))
		reading, err := c.GetSensorReading(client.WithCommandContext(ctx, at), s.Number)
		if _, answered := types.IsResponseError(err); err != nil && !answered {
			return err
		}
		switch {
		case lacks(err), err == nil && reading.SensorScanningDisabled:
		case err != nil:
			unread = cmp.Or(unread, err)
		case watts:
			if !reading.ReadingUnavailable && state.Watts == nil && wholeServer.MatchString(s.Name) {
				state.Watts = new(s.ConvertReading(reading.Reading))
			}
		default:
			if part, present := partOf(s, reading); present {
				state.Parts = append(state.Parts, part)
			}
		}
	}
	return unread
}

// kindOf is the kind of part that a sensor watches; empty for one that tells of no part's health.
func kindOf(t types.SensorType) string {
	return map[types.SensorType]string{
		types.SensorTypeTemperature: server.Temperature, types.SensorTypeVoltage: server.System, types.SensorTypeFan: server.Fan,
		types.SensorTypeProcessor: server.Processor, types.SensorTypePowerSupply: server.Supply, types.SensorTypePowerUnit: server.Supply,
		types.SensorTypeMemory: server.Memory, types.SensorTypeDriveSlot: server.Disk, types.SensorTypeBattery: server.Battery,
	}[t]
}

// partOf is false for a part that is absent, and for a voltage that is not wrong.
func partOf(s types.Sensor, reading *sensor.GetSensorReadingResponse) (p server.Part, present bool) {
	p, present = server.Part{Kind: kindOf(s.SensorType), Name: s.Name}, true
	switch {
	case reading.ReadingUnavailable:
	case s.IsThreshold():
		p.Health, p.Reading = server.OK, valueOf(s, reading.Reading)
		if reading.Above_UNR || reading.Below_LNR || reading.Above_UCR || reading.Below_LCR {
			p.Health, p.Detail = server.Failed, "beyond a critical threshold"
		} else if reading.Above_UNC || reading.Below_LNC {
			p.Health, p.Detail = server.Warning, "beyond a non-critical threshold"
		}
	default:
		present = discrete(&p, s, reading.ActiveStates.TrueEvents())
	}
	if s.EventReadingType == redundancy {
		p.Covers = p.Kind
	}
	return p, present && (p.Kind != server.System || p.Health > server.OK || p.Unlisted != "")
}

// valueOf is a reading in degrees Celsius or revolutions a minute; nil for any other.
func valueOf(s types.Sensor, raw uint8) *float64 {
	if !s.HasAnalogReading || s.SensorUnit.Percentage || s.Threshold.LinearizationFunc.IsNonLinear() {
		return nil
	}
	value := s.ConvertReading(raw)
	switch s.SensorUnit.BaseUnit {
	case types.SensorUnitType_DegreesC, types.SensorUnitType_RPM:
		return &value
	case types.SensorUnitType_DegreesF:
		return new((value - 32) / 1.8)
	case types.SensorUnitType_DegreesK:
		return new(value - 273.15)
	default:
		return nil
	}
}

// states are the offsets of a discrete sensor by what they mean, as masks. present is
// the offset that tells that the part is there, if there is one.
type states struct{ present, healthy, warning, failed uint16 }

// redundancy is the reading type of a sensor that watches a group of parts.
const redundancy types.EventReadingType = 0x0b

// statesOf follows tables 42-2 and 42-3 of IPMI 2.0. It is false for a sensor whose states
// mean what its maker likes.
func statesOf(t types.SensorType, r types.EventReadingType) (s states, known bool) {
	if r == types.EventReadingTypeSensorSpecific {
		s, known = map[types.SensorType]states{
			types.SensorTypeProcessor:   {present: 0x80, healthy: 0x280, warning: 0x1500, failed: 0x87f},
			types.SensorTypePowerSupply: {present: 0x01, healthy: 0x81, warning: 0x64, failed: 0x1a},
			types.SensorTypePowerUnit:   {healthy: 0x03, warning: 0x8c, failed: 0x70},
			types.SensorTypeMemory:      {healthy: 0x141, warning: 0x230, failed: 0x48e},
			types.SensorTypeDriveSlot:   {present: 0x01, healthy: 0x19, warning: 0x1a4, failed: 0x42},
			types.SensorTypeBattery:     {healthy: 0x04, warning: 0x01, failed: 0x02},
		}[t]
		return s, known
	}
	s, known = map[types.EventReadingType]states{
		0x04:       {healthy: 0x01, warning: 0x02},                // predictive failure
		0x05:       {healthy: 0x01, warning: 0x02},                // limit exceeded
		0x07:       {healthy: 0x181, warning: 0x12, failed: 0x6c}, // severity
		redundancy: {healthy: 0x01, warning: 0xde, failed: 0x20},
	}[r]
	return s, known
}

func (s states) health(active uint16) server.Health {
	switch {
	case active&s.failed != 0:
		return server.Failed
	case active&s.warning != 0:
		return server.Warning
	}
	return server.OK
}

// discrete fills in the health of p by the offsets that are set, and tells whether p is there.
func discrete(p *server.Part, s types.Sensor, offsets []uint8) (present bool) {
	meaning, known := statesOf(s.SensorType, s.EventReadingType)
	var active uint16
	var words []string
	for _, offset := range offsets {
		state := uint16(1) << offset
		active |= state
		if meaning.health(state) > server.OK {
			words = append(words, s.EventString(offset))
		} else if meaning.healthy&state == 0 {
			p.Unlisted = cmp.Or(p.Unlisted, strconv.Itoa(int(offset)))
		}
	}
	p.Health = meaning.health(active)
	p.Detail = strings.Join(words, ", ")
	return known && (meaning.present == 0 || active != 0)
}
