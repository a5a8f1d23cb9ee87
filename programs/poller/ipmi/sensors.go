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

	"warren/programs/poller/internal/server"
)

// maxRecords bounds how many sensor data records are read.
const maxRecords = 1000

// sdrRepository caches the controller's sensor data records (SDR), which describe its sensors.
type sdrRepository struct {
	// version is made from the repository's record count and its times of change. It changes when
	// the records do.
	version string
	sensors []types.Sensor
	// next is the ID of the next record to read, so that a slow controller can be read over several
	// polls. count is how many records have been read.
	next, count uint16
	err         error // the error of the first record that could not be parsed
}

// lastRecord is the record ID that requests the last record. As the ID of the next record, it means
// that there is none.
const lastRecord = 0xffff

// readMissing reads the records that are still missing. It starts over if the repository has
// changed.
func (repo *sdrRepository) readMissing(ctx context.Context, c *client.Client) error {
	info, err := c.GetSDRRepoInfo(ctx)
	if err != nil {
		return err
	}
	if version := fmt.Sprint(info.RecordCount, info.MostRecentAdditionTime.Unix(), info.MostRecentEraseTime.Unix()); version != repo.version {
		*repo = sdrRepository{version: version}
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
		addErr := catchPanic(func() error { return repo.addRecord(record.RecordData) })
		repo.err = cmp.Or(repo.err, addErr)
	}
	return repo.err
}

// addRecord parses a record, and keeps it if it describes a sensor that is not known yet.
func (repo *sdrRepository) addRecord(record []byte) error {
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

// totalPowerName matches the names of sensors that measure the power draw of the whole server.
var totalPowerName = regexp.MustCompile(`(?i)consum|total|system|sys.?p|meter|^(pwr|power)( in(put)?)?$`)

// readSensors reads the sensors of the management controller itself into state.
func (p *prober) readSensors(ctx context.Context, c *client.Client, state *server.State) error {
	firstErr := p.repository.readMissing(ctx, c)
	for _, s := range p.repository.sensors {
		kind := partKindOf(s.SensorType)
		measuresWatts := s.HasAnalogReading && s.SensorUnit.BaseUnit == types.SensorUnitType_Watts
		// A sensor that belongs to another controller can be read only by forwarding requests to
		// that controller, which IPMI calls bridging.
		needsBridging := uint8(s.GeneratorID.OwnerID()) != types.BMC_SA
		if needsBridging || (kind == "" && !measuresWatts) {
			continue
		}

		commandContext := (&client.CommandContext{}).WithResponderLUN(uint8(s.GeneratorID.LUN()))
		reading, err := c.GetSensorReading(client.WithCommandContext(ctx, commandContext), s.Number)
		if _, answered := types.IsResponseError(err); err != nil && !answered {
			return err
		}

		switch {
		// The sensor is missing or switched off, so it is left out.
		case isUnsupported(err), err == nil && reading.SensorScanningDisabled:
		case err != nil:
			firstErr = cmp.Or(firstErr, err)
		case measuresWatts:
			if !reading.ReadingUnavailable && state.Watts == nil && totalPowerName.MatchString(s.Name) {
				state.Watts = new(s.ConvertReading(reading.Reading))
			}
		default:
			if part, present := partOf(s, reading); present {
				state.Parts = append(state.Parts, part)
			}
		}
	}
	return firstErr
}

// partKindOf returns the kind of part that a sensor watches, or "" if the sensor says nothing about
// a part's health.
func partKindOf(t types.SensorType) string {
	return map[types.SensorType]string{
		types.SensorTypeTemperature: server.Temperature, types.SensorTypeVoltage: server.System, types.SensorTypeFan: server.Fan,
		types.SensorTypeProcessor: server.Processor, types.SensorTypePowerSupply: server.Supply, types.SensorTypePowerUnit: server.Supply,
		types.SensorTypeMemory: server.Memory, types.SensorTypeDriveSlot: server.Disk, types.SensorTypeBattery: server.Battery,
	}[t]
}

// partOf returns the part that a sensor's reading describes. present is false for a part that is
// absent, and for a healthy voltage, which is not worth listing.
func partOf(s types.Sensor, reading *sensor.GetSensorReadingResponse) (p server.Part, present bool) {
	p = server.Part{Kind: partKindOf(s.SensorType), Name: s.Name}
	present = true
	switch {
	case reading.ReadingUnavailable:
	case s.IsThreshold():
		p.Health = server.OK
		p.Reading = convertReading(s, reading.Reading)
		isNonRecoverable := reading.Above_UNR || reading.Below_LNR
		isCritical := reading.Above_UCR || reading.Below_LCR
		if isNonRecoverable || isCritical {
			p.Health = server.Failed
			p.Detail = "beyond a critical threshold"
		} else if reading.Above_UNC || reading.Below_LNC {
			p.Health = server.Warning
			p.Detail = "beyond a non-critical threshold"
		}
	default:
		present = applyDiscreteStates(&p, s, reading.ActiveStates.TrueEvents())
	}

	// A sensor for redundancy stands for a group, whose members are parts of the sensor's own kind.
	if s.EventReadingType == redundancyReading {
		p.MemberKind = p.Kind
	}
	isWorthListing := p.Kind != server.System || p.Health > server.OK || p.UnknownState != ""
	return p, present && isWorthListing
}

// convertReading converts a raw reading to degrees Celsius or revolutions a minute. It returns nil
// for any other unit.
func convertReading(s types.Sensor, raw uint8) *float64 {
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

// stateMasks classifies the states of a discrete sensor. In each mask, bit n stands for the state
// with offset n. present marks the state "the part is there", if the sensor has such a state.
type stateMasks struct{ present, healthy, warning, failed uint16 }

// redundancyReading is the reading type of a sensor that watches a group of parts.
const redundancyReading types.EventReadingType = 0x0b

// stateMasksOf returns the meaning of a sensor's states, from tables 42-2 and 42-3 of IPMI 2.0.
// known is false for a sensor whose states are defined by its maker.
func stateMasksOf(t types.SensorType, r types.EventReadingType) (s stateMasks, known bool) {
	if r == types.EventReadingTypeSensorSpecific {
		s, known = map[types.SensorType]stateMasks{
			types.SensorTypeProcessor:   {present: 0x80, healthy: 0x280, warning: 0x1500, failed: 0x87f},
			types.SensorTypePowerSupply: {present: 0x01, healthy: 0x81, warning: 0x64, failed: 0x1a},
			types.SensorTypePowerUnit:   {healthy: 0x03, warning: 0x8c, failed: 0x70},
			types.SensorTypeMemory:      {healthy: 0x141, warning: 0x230, failed: 0x48e},
			types.SensorTypeDriveSlot:   {present: 0x01, healthy: 0x19, warning: 0x1a4, failed: 0x42},
			types.SensorTypeBattery:     {healthy: 0x04, warning: 0x01, failed: 0x02},
		}[t]
		return s, known
	}

	s, known = map[types.EventReadingType]stateMasks{
		0x04:              {healthy: 0x01, warning: 0x02},                // predictive failure
		0x05:              {healthy: 0x01, warning: 0x02},                // limit exceeded
		0x07:              {healthy: 0x181, warning: 0x12, failed: 0x6c}, // severity
		redundancyReading: {healthy: 0x01, warning: 0xde, failed: 0x20},
	}[r]
	return s, known
}

// healthOf returns the health that follows from a bit set of active states.
func (s stateMasks) healthOf(active uint16) server.Health {
	switch {
	case active&s.failed != 0:
		return server.Failed
	case active&s.warning != 0:
		return server.Warning
	}
	return server.OK
}

// applyDiscreteStates sets the health of p from the offsets of a sensor's active states. It returns
// whether the part is present.
func applyDiscreteStates(p *server.Part, s types.Sensor, offsets []uint8) (present bool) {
	masks, known := stateMasksOf(s.SensorType, s.EventReadingType)
	var active uint16
	var descriptions []string
	for _, offset := range offsets {
		state := uint16(1) << offset
		active |= state
		if masks.healthOf(state) > server.OK {
			descriptions = append(descriptions, s.EventString(offset))
		} else if masks.healthy&state == 0 {
			p.UnknownState = cmp.Or(p.UnknownState, strconv.Itoa(int(offset)))
		}
	}

	p.Health = masks.healthOf(active)
	p.Detail = strings.Join(descriptions, ", ")
	// A sensor whose states are defined by its maker is left out. So is a sensor that has a state
	// for presence, but no active state.
	return known && (masks.present == 0 || active != 0)
}
