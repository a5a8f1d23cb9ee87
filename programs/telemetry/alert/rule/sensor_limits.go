package rule

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet"
	"warren/fleet/series"
)

const (
	// MaxLimit is the largest absolute value that a limit on a sensor's value may have.
	MaxLimit = 1e12
	// limitKeepFiringFor keeps a value that hovers at its limit from alerting again and again.
	limitKeepFiringFor = 5 * time.Minute
)

// WithSensorLimits returns f with an additional group of rules for the limits on sensors' values.
// adjustedNames are the names of the rules that people have adjusted, and each name that stands for
// such a limit gets a rule. The rule matches nothing until an adjustment gives it a threshold. f
// itself is not changed.
func (f *File) WithSensorLimits(adjustedNames []string) *File {
	group := &Group{Name: "sensor limits", Interval: defaultInterval}
	for _, key := range slices.Sorted(slices.Values(adjustedNames)) {
		if alert, valueName := fleet.ParseSensorLimit(key); valueName != "" {
			// A name that is not UTF-8 gives an error. It would match no series, so it needs no
			// rule.
			if r, err := newLimitRule(key, alert, valueName); err == nil {
				group.Rules = append(group.Rules, r)
			}
		}
	}
	if len(group.Rules) == 0 {
		return f
	}

	extended := *f
	extended.Groups = slices.Concat(f.Groups, []*Group{group})
	extended.Rules = slices.Concat(f.Rules, group.Rules)
	return &extended
}

// newLimitRule returns the rule for an upper or lower limit on the sensor value called valueName.
// alert is fleet.SensorHigh or fleet.SensorLow. The default threshold is infinite, so that no value
// exceeds it.
func newLimitRule(key, alert, valueName string) (*Rule, error) {
	limit := &Threshold{Name: "value", Default: math.Inf(1), Min: -MaxLimit, Max: MaxLimit, operator: ">"}
	side := "above"
	if alert == fleet.SensorLow {
		limit.Default = math.Inf(-1)
		limit.operator = "<"
		side = "below"
	}

	r, err := newRule(parser.NewParser(parser.Options{}), rulefmt.RuleGroup{}, rulefmt.Rule{
		Alert:         alert,
		Expr:          fmt.Sprintf("%s{name=%q} %s %v", series.SensorValue, valueName, limit.operator, limit.Default),
		KeepFiringFor: model.Duration(limitKeepFiringFor),
		Labels:        map[string]string{"severity": "warning"},
		Annotations: map[string]string{
			"summary": "{{ $labels.name }} of {{ $labels.device }} is {{ $value }}, " + side + " its limit",
			"action":  "Check the place and the sensor: warren device {{ $labels.device }}",
		},
	})
	if err != nil {
		return nil, err
	}

	r.Key = key
	r.Metrics = []string{series.SensorValue}
	r.sensorLimit = limit
	return r, nil
}

// IsSensorLimit reports whether the rule comes from WithSensorLimits.
func (r *Rule) IsSensorLimit() bool { return r.sensorLimit != nil }

// AdjustmentName returns the name by which adjustments, the thresholds that people set, refer to
// the rule.
func (r *Rule) AdjustmentName() string {
	if r.IsSensorLimit() {
		return r.Key
	}
	return r.Alert
}
