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
	// MaxLimit bounds a limit on a sensor's value, above and below zero.
	MaxLimit = 1e12
	// limitSteadiness keeps a value that hovers at its limit from alerting again and again.
	limitSteadiness = 5 * time.Minute
)

// WithLimits is f with one more group, which has a rule for each limit on a sensor's value among
// the adjusted rules. Such a rule matches nothing until an adjustment gives it a threshold.
func (f *File) WithLimits(adjusted []string) *File {
	group := &Group{Name: "sensor limits", Interval: defaultInterval}
	for _, key := range slices.Sorted(slices.Values(adjusted)) {
		if alert, value := fleet.SensorLimit(key); value != "" {
			if r, err := limitRule(key, alert, value); err == nil { // a name that is no UTF-8 matches no series
				group.Rules = append(group.Rules, r)
			}
		}
	}
	if len(group.Rules) == 0 {
		return f
	}
	with := *f
	with.Groups = slices.Concat(f.Groups, []*Group{group})
	with.Rules = slices.Concat(f.Rules, group.Rules)
	return &with
}

func limitRule(key, alert, value string) (*Rule, error) {
	limit := &Threshold{Name: "value", Default: math.Inf(1), Min: -MaxLimit, Max: MaxLimit, operator: ">"}
	side := "above"
	if alert == fleet.SensorLow {
		limit.Default = math.Inf(-1)
		limit.operator = "<"
		side = "below"
	}
	r, err := newRule(parser.NewParser(parser.Options{}), rulefmt.RuleGroup{}, rulefmt.Rule{
		Alert:         alert,
		Expr:          fmt.Sprintf("%s{name=%q} %s %v", series.SensorValue, value, limit.operator, limit.Default),
		KeepFiringFor: model.Duration(limitSteadiness),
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

// IsSensorLimit tells that the rule comes from WithLimits.
func (r *Rule) IsSensorLimit() bool { return r.sensorLimit != nil }

// Adjusted is the name by which adjustments refer to the rule.
func (r *Rule) Adjusted() string {
	if r.IsSensorLimit() {
		return r.Key
	}
	return r.Alert
}
