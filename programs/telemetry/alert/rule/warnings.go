package rule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet/series"
)

// Warnings describes the parts of the file that are valid but probably mistakes. externalMetrics
// names the metrics that arrive by remote write or from exporters.
func (f *File) Warnings(externalMetrics ...string) []string {
	known := append([]string{alertsMetric}, externalMetrics...)
	for _, m := range series.BuiltIn() {
		if m.Name != series.Time { // a machine's time is stored only as an offset
			known = append(known, m.Name)
		}
	}
	for _, r := range f.Rules {
		if r.Record != "" {
			known = append(known, r.Record)
		}
	}

	var out []string
	watchesPresence := false
	for _, r := range f.Rules {
		if s := r.Labels["severity"]; r.Alert != "" && !strings.Contains(s, "{{") && !slices.Contains([]string{"", "critical", "warning", "info"}, s) {
			out = append(out, fmt.Sprintf("rule %q has the severity %q; the usual ones are critical, warning and info", r.Name(), s))
		}
		for _, name := range r.unknownMetrics(known) {
			out = append(out, fmt.Sprintf("rule %q reads %s, which no machine reports%s", r.Name(), name, adviceForMetric(name)))
		}
		watchesPresence = watchesPresence || r.Alert != "" && slices.Contains(r.Metrics, series.Up)
	}

	if !watchesPresence {
		out = append(out, "no alert reads warren_up: this file replaces the default rules, so machines that are down will not be reported")
	}
	return out
}

// unknownMetrics lists the names and patterns in the expression that match no known metric.
func (r *Rule) unknownMetrics(known []string) []string {
	var out []string
	for _, selector := range parser.ExtractSelectors(r.expr) {
		for _, m := range selector {
			if m.Name == model.MetricNameLabel && !slices.ContainsFunc(known, m.Matches) && !slices.Contains(out, m.Value) {
				out = append(out, m.Value)
			}
		}
	}
	return out
}

// adviceForMetric returns the end of a warning, which says what to do about a metric that no
// machine reports.
func adviceForMetric(name string) string {
	switch {
	case strings.HasPrefix(name, "warren"):
		return ""
	case name == "up":
		return "; use warren_up, or send this metric by remote write"
	}
	return "; use one of the warren_ series, or send this metric by remote write"
}
