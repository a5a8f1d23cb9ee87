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

// mostValueNames is the most series that a query gives.
const mostValueNames = 1000

// sensorLimitRule is the rule for the limits on one value: the listed one, or else a new one.
func sensorLimitRule(rules []*fleetv1.RuleThreshold, alert, value string) (*fleetv1.RuleThreshold, error) {
	named := func(name string) int {
		return slices.IndexFunc(rules, func(r *fleetv1.RuleThreshold) bool { return r.GetRule() == name && r.GetSensorLimit() })
	}
	template := named(alert)
	switch {
	case template < 0:
		return nil, fault.New(fault.Unavailable, "the controller does not list the alert %s", alert).Try("warren controllers")
	case value == "" || !identity.ValidText(value, series.MaxLabelLength):
		return nil, fault.New(fault.Invalid, "%s needs the name of the sensor's value", alert).Try("%s:temperature; warren device SENSOR lists its values", alert)
	}
	name := alert + ":" + value
	if i := named(name); i >= 0 {
		return rules[i], nil
	}
	rule := proto.CloneOf(rules[template])
	rule.Rule = name
	return rule, nil
}

// checkSensorValue refuses a limit that could never alert, because its targets report other values
// and not this one. A target that is no single sensor, or has reported nothing, is held against the
// values of all sensors.
func (m *monitor) checkSensorValue(ctx context.Context, rule string, targets map[string]string) error {
	_, value := fleet.SensorLimit(rule)
	for on, target := range targets {
		var names []string
		var err error
		if id, isDevice := strings.CutPrefix(on, fleet.OnDevice); isDevice {
			names, err = m.valueNames(ctx, fmt.Sprintf("{node=%q}", id))
		}
		lacking := target + " reports no value"
		if err == nil && len(names) == 0 {
			lacking = "no sensor reports a value"
			names, err = m.valueNames(ctx, "")
		}
		if err != nil {
			return err
		}
		if len(names) > 0 && len(names) < mostValueNames && !slices.Contains(names, value) {
			const mostNamed = 12
			return fault.New(fault.NotFound, "%s named %q", lacking, value).Try("one of %s", strings.Join(names[:min(len(names), mostNamed)], ", "))
		}
	}
	return nil
}

// valueNames lists the values that the sensors with some labels have now.
func (m *monitor) valueNames(ctx context.Context, matchers string) (names []string, _ error) {
	c, err := controller.ClientFor(ctx, m.caller, m.controllers, fleetv1connect.NewQueryServiceClient)
	if err != nil {
		return nil, err
	}
	r, err := c.Query(ctx, &fleetv1.QueryRequest{Expressions: []string{"count by (name) (" + series.SensorValue + matchers + ")"}, Limit: mostValueNames})
	if err != nil {
		return nil, err
	}
	for _, result := range r.GetResults() {
		for _, one := range result.GetSeries() {
			names = append(names, one.GetLabels()["name"])
		}
	}
	slices.Sort(names)
	return names, nil
}
