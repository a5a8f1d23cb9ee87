package unittest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/telemetry/alert/rule"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// promtool returns the verdict and the output of Prometheus' own program.
func promtool(t *testing.T, args ...string) (bool, string) {
	t.Helper()
	needtest.Programs(t, "promtool")
	out, err := exec.Command("promtool", args...).CombinedOutput()
	return err == nil, string(out)
}

var testsOfDefaults = []string{
	"../rule/testdata/minutes.yaml", "../rule/testdata/days.yaml", "../rule/testdata/devices.yaml", "../rule/testdata/sensors.yaml",
	"../rule/testdata/security.yaml", "../rule/testdata/outliers.yaml",
}

func TestEveryDefaultRulePassesItsUnitTests(t *testing.T) {
	defaults := must(rule.Parse([]byte(rule.Defaults)))
	fires := map[string]bool{}
	for _, path := range testsOfDefaults {
		file := must(Parse(must(os.ReadFile(path))))
		for _, failure := range must(file.Run(t.Context(), defaults.Groups)) {
			t.Error(failure)
		}
		for _, each := range file.Tests {
			for _, c := range each.Alerts {
				fires[c.Name] = fires[c.Name] || len(c.Want) > 0
			}
		}
	}
	for _, r := range defaults.Rules {
		if r.Alert != "" && !fires[r.Alert] {
			t.Errorf("no test makes %s fire", r.Alert)
		}
	}
}

func TestPromtoolPassesTheDefaultRules(t *testing.T) {
	waittest.Long(t)
	for _, args := range [][]string{{"check", "rules", "../rule/default.yaml"}, append([]string{"test", "rules"}, testsOfDefaults...)} {
		if ok, out := promtool(t, args...); !ok {
			t.Error(out)
		}
	}
}

func TestTheManualsExamplePasses(t *testing.T) {
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../../../docs/alerts.md"))), "## Your own rules")
	block := func(n int) []byte {
		text, _, _ := strings.Cut(strings.Split(section, "```yaml\n")[n], "```")
		return []byte(text)
	}
	for _, failure := range must(must(Parse(block(2))).Run(t.Context(), must(rule.Parse(block(1))).Groups)) {
		t.Error(failure)
	}
}

const (
	someRules = `groups:
- name: a
  rules:
  - {record: "x:double", expr: 2 * x > 0, labels: {unit: half}}
  - alert: High
    expr: x:double > 2
    for: 2m
    annotations: {text: '{{ $value }} {{ $externalLabels.env }} {{ query "x" | first | value }}'}
`
	someTests = `rule_files: [rules.yaml]
tests:
- interval: 1m
  external_labels: {env: lab}
  input_series: [{series: 'x{job="j"}', values: 1+1x3 _ 0}]
  alert_rule_test:
  - {eval_time: 2m59s, alertname: High}
  - {eval_time: 4m, alertname: High, exp_alerts: [{exp_labels: {job: j, unit: half}, exp_annotations: {text: 8 lab 4}}]}
  promql_expr_test:
  - {eval_time: 1m, expr: ALERTS, exp_samples: [{labels: 'ALERTS{alertname="High",alertstate="pending",job="j",unit="half"}', value: 1}]}
  - {eval_time: 5m, expr: 'x:double'}
  - {expr: 1+1, exp_samples: [{value: 2}]}
`
)

func TestVerdictsAgreeWithPromtool(t *testing.T) {
	groups := must(rule.Parse([]byte(someRules))).Groups
	for _, c := range []struct{ old, with, want string }{
		{"", "", ""},
		{"2m59s", "3m", "High at 3m:\n  expected: nothing\n       got: labels {job=\"j\""},
		{"job: j, ", "", `expected: labels {unit="half"}`},
		{"8 lab", "9 lab", `{text="8 lab 4"}`},
		{"value: 2", "value: 3", "got: {} 2"},
		{"expr: 1+1", "expr: 1+", "parse error"},
	} {
		tests := strings.Replace(someTests, c.old, c.with, 1)
		got := strings.Join(must(must(Parse([]byte(tests))).Run(t.Context(), groups)), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("with %q: got %q, want %q", c.with, got, c.want)
		}
		dir := t.TempDir()
		for name, content := range map[string]string{"rules.yaml": someRules, "tests.yaml": tests} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if ok, out := promtool(t, "test", "rules", filepath.Join(dir, "tests.yaml")); ok != (got == "") {
			t.Errorf("with %q promtool disagrees: %s", c.with, out)
		}
	}
}

func TestFaultyAndOversizedTestsAreRefused(t *testing.T) {
	for _, c := range []struct{ old, with, want string }{
		{someTests, "tests: []", "no alert_rule_test"},
		{someTests, someRules, "this is a rule file"},
		{"1+1x3", "1+1x99999999999", "more than 2000000 input samples"},
		{"1+1x3", "one", `series x{job="j"}`},
		{"2m59s", "100y", "more than 100000 evaluations"},
		{", alertname: High}", "}", "without an alertname"},
	} {
		file, err := Parse([]byte(strings.Replace(someTests, c.old, c.with, 1)))
		if err == nil {
			_, err = file.Run(t.Context(), nil)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(someTests))
	f.Fuzz(func(t *testing.T, content []byte) {
		file, err := Parse(content)
		if err != nil {
			return
		}
		if failures, _ := file.Run(t.Context(), nil); len(failures) > file.Checks() {
			t.Errorf("%d failures of %d checks", len(failures), file.Checks())
		}
	})
}
