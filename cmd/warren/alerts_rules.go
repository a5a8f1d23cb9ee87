package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/outline"
	"warren/node/client"
	"warren/node/fault"
)

// maxRuleFiles bounds the rule files of one test file.
const maxRuleFiles = 32

func newAlertsRules(a *app) *cobra.Command {
	rules := settingsFile{
		app: a, kind: client.Rules, verb: "alerts rules", what: "alert rules", afterReset: "The default rules then apply again.",
		question: "This file replaces all alert rules, the defaults too. Apply it?",
		defaults: func(ctx context.Context, c *client.Local) (text string, err error) {
			err = withChecker(ctx, c, func(ctx context.Context, by client.Checker) error {
				r, err := by.Alerts.GetRules(ctx, &fleetv1.GetRulesRequest{Defaults: true})
				text = r.GetText()
				return err
			})
			return text, err
		},
		outline: outlineRules,
		note:    func(ctx context.Context, c *client.Local) { a.sayLackingRules(ctx, c, false) },
	}
	cmd := rules.addTo(&cobra.Command{
		Use:   "rules",
		Short: "Show, test and change the rules that raise alerts",
		Long: `Show, test and change the rules that raise alerts. They are one Prometheus rule
file. add puts rules of your own beside the defaults. apply replaces all rules,
the defaults too, unless the file has the line "with_defaults: true". reset
brings the defaults back. A controller runs check and test. On Linux they also
work without one, unless the rules in force are tested.`,
		Example: "  warren alerts rules add mine.yaml\n  warren alerts rules show > rules.yaml\n  warren alerts rules check rules.yaml\n  warren alerts rules apply rules.yaml",
	}, newRulesTest(a), newRulesAdd(rules))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		err := cmd.Help()
		if c, noNode := a.local(); noNode == nil {
			defer c.Close()
			rules.note(cmd.Context(), c)
		}
		return err
	}
	return cmd
}

// outlineRules lists the rules that hold under a file. An empty text stands for no file.
func outlineRules(text, defaults string) outline.Outline {
	own := readRules(text)
	if text != "" && !keepsDefaults([]byte(text)) {
		return own
	}

	rules := readRules(defaults)
	maps.DeleteFunc(rules, func(name string, _ map[string]string) bool {
		unnumbered, _, _ := strings.Cut(name, " (")
		return own[unnumbered] != nil // a rule replaces all default rules of its name
	})
	maps.Copy(rules, own)
	return rules
}

// readRules lists the rules of a valid file, each with the settings of its group.
func readRules(text string) outline.Outline {
	var file struct {
		Groups []struct {
			Rules    []map[string]any `yaml:"rules"`
			Settings map[string]any   `yaml:",inline"`
		} `yaml:"groups"`
	}
	_ = yaml.Unmarshal([]byte(text), &file) // a controller has checked it

	rules := outline.Outline{}
	counts := map[string]int{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			fields := map[string]string{}
			addFields(fields, "group.", group.Settings)
			addFields(fields, "", rule)
			name := "rule " + fields["alert"] + fields["record"]
			delete(fields, "alert")
			delete(fields, "record")

			counts[name]++
			if counts[name] > 1 {
				name += fmt.Sprintf(" (%d)", counts[name])
			}
			rules[name] = fields
		}
	}
	return rules
}

// addFields adds the values of a mapping to fields, and joins nested keys by dots.
func addFields(fields map[string]string, prefix string, mapping map[string]any) {
	for key, value := range mapping {
		if nested, ok := value.(map[string]any); ok {
			addFields(fields, prefix+key+".", nested)
		} else {
			fields[prefix+key] = fmt.Sprint(value)
		}
	}
}

// sayLackingRules names the newer default rules that the file in force lacks, or only those that
// would watch some device. Where no controller answers in time, it says nothing.
func (a *app) sayLackingRules(ctx context.Context, c *client.Local, onlyNeeded bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	r, _ := c.Alerts.GetRules(ctx, &fleetv1.GetRulesRequest{})
	var names []string
	for _, lacking := range r.GetLacking() {
		if lacking.GetNeeded() || !onlyNeeded {
			names = append(names, printable(lacking.GetName()))
		}
	}
	if len(names) > 0 {
		a.say("note: your rule file lacks newer default rules for devices without an agent: %s.\nCopy them from %s alerts rules show --defaults, or name them in a comment of the file to end this note.",
			strings.Join(names, ", "), a.self())
	}
}

func newRulesTest(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "test FILE",
		Short: "Run unit tests of alert rules, written as for promtool",
		Long: `Run unit tests of alert rules, written as for promtool test rules. The paths in
rule_files are relative to the test file. Without rule_files the rules in force
are tested, which needs a controller.`,
		Example: "  warren alerts rules test rules_test.yaml",
		Args:    exactArgs("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req, standalone, err := a.readRuleTests(args[0])
			if err != nil {
				return err
			}
			var r *fleetv1.TestRulesResponse
			test := func(ctx context.Context, by client.Checker) (err error) {
				r, err = by.Alerts.TestRules(ctx, req)
				return err
			}
			if standalone {
				err = withChecker(ctx, c, test)
			} else {
				err = test(ctx, c.Checker)
			}
			if err != nil {
				return inFile(args[0], err)
			}
			return a.printRuleTests(args[0], r)
		}),
	}
}

// readRuleTests reads a test file and the rule files that it names. It is standalone
// where the outcome does not depend on the rules in force.
func (a *app) readRuleTests(file string) (req *fleetv1.TestRulesRequest, standalone bool, err error) {
	req = &fleetv1.TestRulesRequest{}
	if req.Content, err = a.readSettings(file); err != nil {
		return nil, false, err
	}
	var head struct {
		RuleFiles []string    `yaml:"rule_files"`
		Tests     []yaml.Node `yaml:"tests"`
	}
	// Mistakes are left to the telemetry program, which explains them better.
	faulty := yaml.Unmarshal(req.GetContent(), &head) != nil || len(head.Tests) == 0
	for _, pattern := range head.RuleFiles {
		paths := ruleFilePaths(filepath.Dir(file), pattern)
		if len(paths) == 0 {
			return nil, false, fault.New(fault.Invalid, "%s: no file matches %q in rule_files", file, pattern).Try("a path relative to the test file")
		}
		for _, path := range paths {
			if slices.ContainsFunc(req.GetRuleFiles(), func(f *fleetv1.NamedRuleFile) bool { return f.GetName() == printable(path) }) {
				continue
			}
			if len(req.GetRuleFiles()) == maxRuleFiles {
				return nil, false, fault.New(fault.Invalid, "%s names more than %d rule files", file, maxRuleFiles).Try("several test files")
			}
			text, err := a.readSettings(path)
			if err != nil {
				return nil, false, err
			}
			req.RuleFiles = append(req.RuleFiles, &fleetv1.NamedRuleFile{Name: printable(path), Content: text})
		}
	}
	return req, faulty || len(req.GetRuleFiles()) > 0, nil
}

// ruleFilePaths expands an entry of rule_files. A file of that very name comes
// first, as a folder's name may look like a pattern.
func ruleFilePaths(dir, pattern string) []string {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(dir, pattern)
	}
	if _, err := os.Stat(pattern); err == nil {
		return []string{pattern}
	}
	paths, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
	return paths
}

func (a *app) printRuleTests(file string, r *fleetv1.TestRulesResponse) error {
	failures := r.GetFailures()
	checks := count(uint64(r.GetChecks()), "check")
	switch {
	case a.json:
		// JSON of alerts rules test.
		err := a.printJSON(struct {
			OK       bool     `json:"ok"`
			Checks   uint32   `json:"checks"`
			Failures []string `json:"failures"`
		}{len(failures) == 0, r.GetChecks(), nonNil(failures)})
		if err != nil {
			return err
		}
	case len(failures) == 0:
		a.say("%s: %s passed.", file, checks)
	default:
		for line := range strings.SplitSeq(strings.Join(failures, "\n\n"), "\n") {
			fmt.Fprintln(a.out, printable(line))
		}
	}
	if len(failures) > 0 {
		return fault.New(fault.Invalid, "%s: %d of %s failed", file, len(failures), checks).Try("again after correcting the rules or the tests")
	}
	return nil
}
