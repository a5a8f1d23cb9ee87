package ipmi

import (
	"slices"
	"testing"

	"github.com/bougou/go-ipmi/pkg/command/sensor"
	"github.com/bougou/go-ipmi/pkg/types"

	"warren/programs/poller/internal/server"
)

func TestOnlyHealthyOffsetsAreQuiet(t *testing.T) {
	const specific = types.EventReadingTypeSensorSpecific
	for _, c := range []struct {
		of      types.SensorType
		reading types.EventReadingType
		quiet   []int
	}{
		{types.SensorTypeProcessor, specific, []int{7, 9}},
		{types.SensorTypePowerSupply, specific, []int{0, 7}},
		{types.SensorTypePowerUnit, specific, []int{0, 1}},
		{types.SensorTypeMemory, specific, []int{0, 6, 8}},
		{types.SensorTypeDriveSlot, specific, []int{0, 3, 4}},
		{types.SensorTypeBattery, specific, []int{2}},
		{types.SensorTypeFan, 0x04, []int{0}},
		{types.SensorTypeFan, 0x05, []int{0}},
		{types.SensorTypeFan, 0x07, []int{0, 7, 8}},
		{types.SensorTypePowerSupply, 0x0b, []int{0}},
	} {
		for offset := range 15 {
			var reading sensor.GetSensorReadingResponse
			state := uint16(1) << offset
			if err := reading.Unpack([]byte{0, 0xc0, byte(state), byte(state >> 8)}); err != nil {
				t.Fatal(err)
			}
			part, present := partOf(types.Sensor{SensorType: c.of, EventReadingType: c.reading}, &reading)
			if quiet := part.Health == server.OK && part.UnknownState == ""; !present || quiet != slices.Contains(c.quiet, offset) {
				t.Errorf("%v, type %#x, offset %d: %+v", c.of, uint8(c.reading), offset, part)
			}
		}
	}
}
