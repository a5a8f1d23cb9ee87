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

// Own lists the alerts that a controller raises about itself.
func Own() []string { return []string{CutOff, StorageFailing, Overloaded, PrimaryFailing} }

// The alerts about the register, which no rule file has or replaces.
const (
	Due        = "RegisterDue"
	DueUnknown = "RegisterDateUnknown"
)

// The default rules that the engine knows more about than their expressions say.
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
	defaultInterval = 15 * time.Second
	maxRules        = 1000
	maxExpression   = 16 << 10 // bytes
	maxErrors       = 10
)

// File is a valid rule file. It is immutable.
type File struct {
	Text string
	// WithDefaults tells that the text adds to the default rules, which come first in Groups.
	WithDefaults bool
	Groups       []*Group
	// Rules has the rules of all groups, in order.
	Rules []*Rule
}

// Group is rules that are evaluated one after the other.
type Group struct {
	Name     string
	Interval time.Duration
	// Limit is as written: 0 stands for the default.
	Limit int
	Rules []*Rule
}

// Rule is an alerting or a recording rule. Its labels include its group's.
type Rule struct {
	rulefmt.Rule
	// Key is its name, with a number if an earlier rule has the same.
	Key string
	// Metrics are the names of the series that it reads, in order of appearance,
	// with recorded series traced to their sources.
	Metrics []string
	// Range is how long a sample goes on to affect its result.
	Range time.Duration

	expr   parser.Expr
	offset time.Duration
	limit  int

	sensorLimit *Threshold
}

// Name is the name of the alert or of the recorded series.
func (r *Rule) Name() string { return r.Alert + r.Record }

// Query is its expression as Prometheus prints it.
func (r *Rule) Query() string { return r.expr.String() }

// ReadsPresence reports whether it reads nothing but the series that follow presence.
func (r *Rule) ReadsPresence() bool {
	return len(r.Metrics) > 0 && !slices.ContainsFunc(r.Metrics, func(name string) bool {
		return name != series.Up && name != series.AgentlessUp && name != series.SourceUp && name != series.Unpolled
	})
}

// ReadsUnpolled reports whether it reads warren_agentless_unpolled and nothing else.
func (r *Rule) ReadsUnpolled() bool { return len(r.Metrics) == 1 && r.Metrics[0] == series.Unpolled }

// ReadsSilent reports whether it reads warren_sensor_silent and nothing else.
func (r *Rule) ReadsSilent() bool { return len(r.Metrics) == 1 && r.Metrics[0] == series.Silent }

// ReadsSamples reports whether it reads a series that machines report.
func (r *Rule) ReadsSamples() bool {
	return slices.ContainsFunc(r.Metrics, func(name string) bool {
		_, ok := series.Lookup(name)
		return ok && name != series.Up
	})
}

var position = regexp.MustCompile(`^(?:0:0: )*(?:(\d+):\d+: )?`)

// Parse reads a rule file as it was saved. Its errors are for people.
func Parse(content []byte) (*File, error) {
	text, err := yamlfile.Text(content, MaxFileSize)
	if err != nil {
		return nil, err
	}
	f := &File{Text: text}
	text, f.WithDefaults = cutWithDefaults(text)
	if err := checkShape(text); err != nil {
		return nil, err
	}
	promQL := parser.NewParser(parser.Options{})
	parsed, errs := rulefmt.Parse([]byte(text), false, model.UTF8Validation, promQL, slog.New(slog.DiscardHandler))
	if len(errs) > 0 {
		errs = errs[:min(len(errs), maxErrors)]
		for i, err := range errs {
			errs[i] = errors.New(strings.TrimPrefix(position.ReplaceAllString(err.Error(), "line $1: "), "line : "))
		}
		return nil, errors.Join(errs...)
	}
	if f.WithDefaults {
		parsed.Groups = append(defaultsBeside(parsed.Groups), parsed.Groups...)
	}
	named := map[string]int{}
	recorded := map[string][]*Rule{}
	for _, g := range parsed.Groups {
		group := &Group{Name: g.Name, Limit: g.Limit, Interval: max(cmp.Or(time.Duration(g.Interval), defaultInterval), time.Second)}
		for _, written := range g.Rules {
			r, err := newRule(promQL, g, written)
			if err != nil {
				return nil, fmt.Errorf("group %q, rule %q: %w", g.Name, written.Alert+written.Record, err)
			}
			if named[r.Key]++; named[r.Key] > 1 {
				r.Key = fmt.Sprintf("%s\x00%d", r.Key, named[r.Key])
			}
			if r.Record != "" {
				recorded[r.Record] = append(recorded[r.Record], r)
			}
			group.Rules = append(group.Rules, r)
		}
		if len(group.Rules) > 0 {
			f.Groups = append(f.Groups, group)
			f.Rules = append(f.Rules, group.Rules...)
		}
	}
	for _, r := range f.Rules {
		r.trace(r.expr, recorded, map[string]bool{alertsMetric: true})
	}
	return f, nil
}

// checkShape refuses what is no rule file, or too much of one, before any
// expression is parsed.
func checkShape(text string) error {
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
			if len(r.Expr) > maxExpression {
				return fmt.Errorf("the expression of rule %q is longer than %d KiB", r.Alert+r.Record, maxExpression>>10)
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
	r := &Rule{Rule: written, expr: expr, limit: maxMatches}
	r.Key = r.Name()
	r.leaveOutClass()
	r.Labels = map[string]string{}
	maps.Copy(r.Labels, g.Labels)
	maps.Copy(r.Labels, written.Labels)
	if g.QueryOffset != nil {
		r.offset = time.Duration(*g.QueryOffset)
	}
	if g.Limit > 0 {
		r.limit = g.Limit
	}
	return r, nil
}

// leaveOutClass keeps some default rules off sensors or virtual machines, also in a copy from
// before there were any. Such a copy then equals the present rule.
func (r *Rule) leaveOutClass() {
	unfit, known := map[string]struct{ metric, class string }{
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
		if n, ok := node.(*parser.VectorSelector); ok && n.Name == unfit.metric &&
			!slices.ContainsFunc(n.LabelMatchers, func(m *labels.Matcher) bool { return m.Name == series.ClassLabel }) {
			n.LabelMatchers = append(n.LabelMatchers, labels.MustNewMatcher(labels.MatchNotEqual, series.ClassLabel, unfit.class))
		}
		return nil
	})
	r.Expr = r.expr.String()
}

// trace adds what expr reads to Metrics and Range.
func (r *Rule) trace(expr parser.Expr, recorded map[string][]*Rule, seen map[string]bool) {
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
			if recorded[n.Name] == nil {
				r.Metrics = append(r.Metrics, n.Name)
			}
			for _, source := range recorded[n.Name] {
				r.trace(source.expr, recorded, seen)
			}
		}
		return nil
	})
}
