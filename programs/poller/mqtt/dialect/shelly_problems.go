package dialect

import (
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/sensor"
)

// The words with which a first-generation device says why it has switched a relay off.
const (
	overpower       = "overpower"
	overtemperature = "overtemperature"
)

// readErrors reports the errors in a component's live status as the sensor's problems. A partial
// status lists the errors only if they have changed.
func readErrors(s *sensor.Sensor, component string, status gjson.Result, isFullStatus bool) {
	list := status.Get("errors")
	if !isFullStatus && !list.Exists() {
		return
	}
	// "no_load" is no problem: an output or a phase to which nothing is connected is healthy.
	codes := slices.DeleteFunc(shortTexts(list), func(code string) bool { return code == "" || code == "no_load" })
	s.ReportProblems(component, codes...)
}

// readFirstGenerationProblem reports the start or the end of a problem, if a live value of a
// first-generation device indicates one. A relay that has a problem reports a text in place of on
// or off.
func readFirstGenerationProblem(s *sensor.Sensor, name string, v sensor.Value) {
	switch {
	case isRelay(name) && v.Kind == sensor.Text:
		s.ReportProblems(name, v.Text)
	case isRelay(name) && v.Kind == sensor.Boolean:
		s.ReportProblems(name)
	case name == overtemperature && v.Number != 0:
		s.ReportProblems("the device", overtemperature)
	case name == overtemperature:
		s.ReportProblems("the device")
	}
}

func isRelay(name string) bool {
	id, found := strings.CutPrefix(name, "relay_")
	return found && isSwitchID(id)
}

// relayState converts an element of "relays" in a device's info message to the value that the
// relay's own topic would have.
func relayState(relay gjson.Result) sensor.Value {
	if relay.Get(overpower).Bool() {
		return sensor.Value{Kind: sensor.Text, Text: overpower}
	}
	return onOffValue(relay.Get("ison").Bool())
}
