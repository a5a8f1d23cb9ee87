package dialect

import (
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/sensor"
)

// The words with which the first generation says why it has switched a relay off.
const (
	overpower       = "overpower"
	overtemperature = "overtemperature"
)

// readErrors reports the errors in the live status of a component. A status that is not whole lists
// errors only if they have changed.
func readErrors(s *sensor.Sensor, component string, status gjson.Result, whole bool) {
	list := status.Get("errors")
	if !whole && !list.Exists() {
		return
	}
	// An output or a phase to which nothing is connected is healthy.
	words := slices.DeleteFunc(texts(list), func(word string) bool { return word == "" || word == "no_load" })
	s.ReportProblems(component, words...)
}

// readFirstGenerationProblem reports the problem, or the end of the problem, that a live value
// stands for.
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

// relayState converts an element of the relays in a device's info to the value that the relay's own
// topic would have.
func relayState(relay gjson.Result) sensor.Value {
	if relay.Get(overpower).Bool() {
		return sensor.Value{Kind: sensor.Text, Text: overpower}
	}
	return onOff(relay.Get("ison").Bool())
}
