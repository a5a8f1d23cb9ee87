package rule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet/series"
)

// Warnings lists what is valid but probably not meant. written are the names of
// the metrics that arrive by remote write or from exporters.
func (f *File) Warnings(written ...string) []string {
	known := append([]string{alertsMetric}, written...)
	for _, m := range series.BuiltIn() {
		if m.Name != series.Time { // which is stored as an offset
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
			out = append(out, fmt.Sprintf("rule %q reads %s, which no machine reports%s", r.Name(), name, alternative(name)))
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

// alternative says what to do about a metric that nobody reports.
func alternative(name string) string {
	switch {
	case strings.HasPrefix(name, "warren"):
		return ""
	case name == "up":
		return "; use warren_up, or send this metric by remote write"
	}
	return "; use one of the warren_ series, or send this metric by remote write"
}
