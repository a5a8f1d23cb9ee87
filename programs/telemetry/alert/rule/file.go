package rule

import (
	"cmp"
	_ "embed" // the default rules
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet/series"
	"warren/programs/telemetry/internal/budget"
	"warren/programs/telemetry/internal/yamlfile"
)

// Defaults is the rule file that is in force until another is applied.
//
//go:embed default.yaml
var Defaults string

// The alerts that a controller raises about itself, whatever the rules say.
const (
	CutOff         = "ControllerCutOff"
	StorageFailing = "ControllerStorageFailing"
	Overloaded     = "ControllerOverloaded"
	PrimaryFailing = "PrimaryStorageFailing"
)

// ControllerAlerts lists the names of the alerts that a controller raises about itself.
func ControllerAlerts() []string { return []string{CutOff, StorageFailing, Overloaded, PrimaryFailing} }

// The alerts about the register's deadlines. No rule file defines or replaces them.
const (
	Due        = "RegisterDue"
	DueUnknown = "RegisterDateUnknown"
)

// The default rules that the alert engine treats specially.
const (
	MachineDown  = "MachineDown"
	DeviceDown   = "DeviceDown"
	UplinkDown   = "UplinkDown"
	SourceDown   = "SourceDown"
	SensorSilent = "SensorSilent"
)

// MaxFileSize is the size in bytes of the largest rule file or test file.
const MaxFileSize = 256 << 10

const (
	defaultInterval    = 15 * time.Second
	maxRules           = 1000
	maxExpressionBytes = 16 << 10
	// maxErrors is how many of a file's errors Parse reports.
	maxErrors = 10
)

// File is a valid rule file. It is immutable.
type File struct {
	Text string
	// WithDefaults is set if the file adds to the default rules instead of replacing them. The
	// default groups then come first in Groups.
	WithDefaults bool
	Groups       []*Group
	// Rules has the rules of all groups, in order.
	Rules []*Rule
}

// Group is a list of rules that are evaluated one after the other.
type Group struct {
	Name     string
	Interval time.Duration
	// Limit is how many series each rule may match, as the file gives it. 0 stands for maxMatches.
	Limit int
	Rules []*Rule
}

// Rule is an alerting or a recording rule. Its labels include its group's.
type Rule struct {
	rulefmt.Rule
	// Key identifies the rule within its file. It is the rule's name, with a number added if an
	// earlier rule has the same name.
	Key string
	// Metrics lists the metrics that the rule reads, in order of appearance. A recorded series is
	// replaced by the metrics from which it is computed.
	Metrics []string
	// Range is how long a sample continues to affect the rule's result.
	Range time.Duration

	expr        parser.Expr
	queryOffset time.Duration
	matchLimit  int

	// sensorLimit is nil unless the rule comes from WithSensorLimits.
	sensorLimit *Threshold
}

// Name returns the name of the alert or of the recorded series.
func (r *Rule) Name() string { return r.Alert + r.Record }

// Query returns the rule's expression as Prometheus prints it.
func (r *Rule) Query() string { return r.expr.String() }

// ReadsPresence reports whether the rule reads only series that say whether a machine, device or
// source is up or polled.
func (r *Rule) ReadsPresence() bool {
	return len(r.Metrics) > 0 && !slices.ContainsFunc(r.Metrics, func(name string) bool {
		return name != series.Up && name != series.AgentlessUp && name != series.SourceUp && name != series.Unpolled
	})
}

// ReadsUnpolled reports whether the rule reads warren_agentless_unpolled and nothing else.
func (r *Rule) ReadsUnpolled() bool { return len(r.Metrics) == 1 && r.Metrics[0] == series.Unpolled }

// ReadsSilent reports whether the rule reads warren_sensor_silent and nothing else.
func (r *Rule) ReadsSilent() bool { return len(r.Metrics) == 1 && r.Metrics[0] == series.Silent }

// ReadsSamples reports whether the rule reads a series that machines report themselves.
func (r *Rule) ReadsSamples() bool {
	return slices.ContainsFunc(r.Metrics, func(name string) bool {
		_, ok := series.Lookup(name)
		return ok && name != series.Up
	})
}

// errorPosition matches the "line:column: " prefixes of rulefmt's errors, and captures the line.
var errorPosition = regexp.MustCompile(`^(?:0:0: )*(?:(\d+):\d+: )?`)

// Parse parses and checks a rule file, in any encoding that package yamlfile accepts. Its errors
// are worded for people.
func Parse(content []byte) (*File, error) {
	text, err := yamlfile.Text(content, MaxFileSize)
	if err != nil {
		return nil, err
	}
	f := &File{Text: text}
	text, f.WithDefaults = cutWithDefaults(text)
	if err := checkStructure(text); err != nil {
		return nil, err
	}

	promQL := parser.NewParser(parser.Options{})
	parsed, errs := rulefmt.Parse([]byte(text), false, model.UTF8Validation, promQL, slog.New(slog.DiscardHandler))
	if len(errs) > 0 {
		errs = errs[:min(len(errs), maxErrors)]
		for i, err := range errs {
			// Reword rulefmt's "line:column: " as "line N: ". An error without a position loses the
			// prefix altogether.
			errs[i] = errors.New(strings.TrimPrefix(errorPosition.ReplaceAllString(err.Error(), "line $1: "), "line : "))
		}
		return nil, errors.Join(errs...)
	}
	if f.WithDefaults {
		parsed.Groups = append(remainingDefaults(parsed.Groups), parsed.Groups...)
	}

	countByName := map[string]int{}
	// recordingRules is keyed by the name of the recorded series.
	recordingRules := map[string][]*Rule{}
	for _, g := range parsed.Groups {
		group := &Group{Name: g.Name, Limit: g.Limit, Interval: max(cmp.Or(time.Duration(g.Interval), defaultInterval), time.Second)}
		for _, written := range g.Rules {
			r, err := newRule(promQL, g, written)
			if err != nil {
				return nil, fmt.Errorf("group %q, rule %q: %w", g.Name, written.Alert+written.Record, err)
			}
			if countByName[r.Key]++; countByName[r.Key] > 1 {
				r.Key = fmt.Sprintf("%s\x00%d", r.Key, countByName[r.Key])
			}
			if r.Record != "" {
				recordingRules[r.Record] = append(recordingRules[r.Record], r)
			}
			group.Rules = append(group.Rules, r)
		}
		if len(group.Rules) > 0 {
			f.Groups = append(f.Groups, group)
			f.Rules = append(f.Rules, group.Rules...)
		}
	}

	// ALERTS is passed as already seen, so that it never appears in a rule's Metrics.
	for _, r := range f.Rules {
		r.traceInputs(r.expr, recordingRules, map[string]bool{alertsMetric: true})
	}
	return f, nil
}

// checkStructure refuses a text that is not a rule file, or whose rules are too many or too large.
// It runs before any expression is parsed.
func checkStructure(text string) error {
	if root, err := yamlfile.Root(text); err == nil { // Unmarshal reports the error
		if err := yamlfile.Expect(root, yamlfile.Rules); err != nil {
			return err
		}
	}
	var file rulefmt.RuleGroups
	if err := yamlfile.Unmarshal(text, &file); err != nil {
		return err
	}
	if file.Groups == nil {
		return errors.New(`the file has no groups; to have no rules at all, write "groups: []"`)
	}

	count := 0
	var expressions []string
	for _, g := range file.Groups {
		if count += len(g.Rules); count > maxRules {
			return fmt.Errorf("the file has more than %d rules", maxRules)
		}
		for _, r := range g.Rules {
			if len(r.Expr) > maxExpressionBytes {
				return fmt.Errorf("the expression of rule %q is longer than %d KiB", r.Alert+r.Record, maxExpressionBytes>>10)
			}
			expressions = append(expressions, r.Expr)
		}
	}

	return budget.CheckPatterns(expressions...)
}

func newRule(promQL parser.Parser, g rulefmt.RuleGroup, written rulefmt.Rule) (*Rule, error) {
	expr, err := promQL.ParseExpr(written.Expr)
	if err != nil {
		return nil, err
	}
	if t := expr.Type(); t != parser.ValueTypeVector && t != parser.ValueTypeScalar {
		return nil, fmt.Errorf("the expression gives a %s, not an instant vector", parser.DocumentedType(t))
	}

	r := &Rule{Rule: written, expr: expr, matchLimit: maxMatches}
	r.Key = r.Name()
	r.excludeUnsuitedClass()
	r.Labels = map[string]string{}
	maps.Copy(r.Labels, g.Labels)
	maps.Copy(r.Labels, written.Labels)

	if g.QueryOffset != nil {
		r.queryOffset = time.Duration(*g.QueryOffset)
	}
	if g.Limit > 0 {
		r.matchLimit = g.Limit
	}
	return r, nil
}

// excludeUnsuitedClass adds a matcher to certain default rules that excludes sensors or virtual
// machines, if the rule lacks it. People's copies of these rules from before warren had such
// devices lack the matcher. With it, such a copy equals the current default rule.
func (r *Rule) excludeUnsuitedClass() {
	excluded, known := map[string]struct{ metric, class string }{
		DeviceDown:   {series.AgentlessUp, series.SensorClass},
		"OnBattery":  {series.OnBattery, series.SensorClass},
		"BatteryLow": {series.BatteryLow, series.SensorClass},
		"BatteryBad": {series.BatteryBad, series.SensorClass},
		"MemoryLow":  {series.MemoryUsed, series.VMClass},
	}[r.Alert]
	if !known {
		return
	}

	parser.Inspect(r.expr, func(node parser.Node, _ []parser.Node) error {
		if n, ok := node.(*parser.VectorSelector); ok && n.Name == excluded.metric &&
			!slices.ContainsFunc(n.LabelMatchers, func(m *labels.Matcher) bool { return m.Name == series.ClassLabel }) {
			n.LabelMatchers = append(n.LabelMatchers, labels.MustNewMatcher(labels.MatchNotEqual, series.ClassLabel, excluded.class))
		}
		return nil
	})
	r.Expr = r.expr.String()
}

// traceInputs adds the metrics and the time ranges that expr reads to r.Metrics and r.Range. It
// follows a recorded series into the rules that record it. Metrics in seen are skipped.
func (r *Rule) traceInputs(expr parser.Expr, recordingRules map[string][]*Rule, seen map[string]bool) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.MatrixSelector:
			r.Range = max(r.Range, n.Range)
		case *parser.SubqueryExpr:
			r.Range = max(r.Range, n.Range)
		case *parser.VectorSelector:
			r.Range = max(r.Range, n.OriginalOffset)
			if seen[n.Name] {
				break
			}
			seen[n.Name] = true
			if recordingRules[n.Name] == nil {
				r.Metrics = append(r.Metrics, n.Name)
			}
			for _, source := range recordingRules[n.Name] {
				r.traceInputs(source.expr, recordingRules, seen)
			}
		}
		return nil
	})
}
