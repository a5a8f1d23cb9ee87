package monitoring

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
)

// maxValueNames is the largest number of series that a query returns. A list of that length may be
// incomplete.
const maxValueNames = 1000

// sensorLimitRule returns the rule for an alert, such as SensorHigh, on one named value of sensors.
// If rules has no such rule yet, it makes one from the alert's template.
func sensorLimitRule(rules []*fleetv1.RuleThreshold, alert, value string) (*fleetv1.RuleThreshold, error) {
	indexOf := func(name string) int {
		return slices.IndexFunc(rules, func(r *fleetv1.RuleThreshold) bool { return r.GetRule() == name && r.GetSensorLimit() })
	}
	template := indexOf(alert)
	switch {
	case template < 0:
		return nil, fault.New(fault.Unavailable, "the controller does not list the alert %s", alert).Try("warren controllers")
	case value == "" || !identity.ValidText(value, series.MaxLabelLength):
		return nil, fault.New(fault.Invalid, "%s needs the name of the sensor's value", alert).Try("%s:temperature; warren device SENSOR lists its values", alert)
	}

	name := alert + ":" + value
	if i := indexOf(name); i >= 0 {
		return rules[i], nil
	}
	rule := proto.CloneOf(rules[template])
	rule.Rule = name
	return rule, nil
}

// checkSensorValue refuses a limit that could never alert, because its targets report values but
// none with the limit's name. This catches misspelt names. If a target is not a single sensor, or
// has reported nothing, the name is looked for among the values of all sensors. targets is the
// result of resolveTargets.
func (m *monitor) checkSensorValue(ctx context.Context, rule string, targets map[string]string) error {
	_, value := fleet.ParseSensorLimit(rule)
	for targetKey, target := range targets {
		var names []string
		var err error
		if id, isDevice := strings.CutPrefix(targetKey, fleet.OnDevice); isDevice {
			names, err = m.queryValueNames(ctx, fmt.Sprintf("{node=%q}", id))
		}

		message := target + " reports no value"
		if err == nil && len(names) == 0 {
			message = "no sensor reports a value"
			names, err = m.queryValueNames(ctx, "")
		}
		if err != nil {
			return err
		}

		// Refuse the name only if the list of names is neither empty nor possibly incomplete.
		if len(names) > 0 && len(names) < maxValueNames && !slices.Contains(names, value) {
			const maxNamed = 12
			return fault.New(fault.NotFound, "%s named %q", message, value).Try("one of %s", strings.Join(names[:min(len(names), maxNamed)], ", ")).
				Says(fault.NoSuchName, value)
		}
	}
	return nil
}

// queryValueNames returns the sorted names of the values that sensors report now. matchers is a
// PromQL label selector, or empty for all sensors.
func (m *monitor) queryValueNames(ctx context.Context, matchers string) (names []string, _ error) {
	c, err := controller.ClientFor(ctx, m.caller, m.controllers, fleetv1connect.NewQueryServiceClient)
	if err != nil {
		return nil, err
	}
	r, err := c.Query(ctx, &fleetv1.QueryRequest{Expressions: []string{"count by (name) (" + series.SensorValue + matchers + ")"}, Limit: maxValueNames})
	if err != nil {
		return nil, err
	}

	for _, result := range r.GetResults() {
		for _, s := range result.GetSeries() {
			names = append(names, s.GetLabels()["name"])
		}
	}
	slices.Sort(names)
	return names, nil
}
