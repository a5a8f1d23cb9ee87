package unittest

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/programs/telemetry/alert/internal/memstore"
	"warren/programs/telemetry/alert/rule"
	"warren/programs/telemetry/internal/yamlfile"
)

// maxSteps bounds how often one test evaluates the rules.
const maxSteps = 100_000

// File is a file of unit tests.
type File struct {
	RuleFiles []string       `yaml:"rule_files"`
	Step      model.Duration `yaml:"evaluation_interval"`
	Order     []string       `yaml:"group_eval_order"`
	Fuzzy     bool           `yaml:"fuzzy_compare"`
	Tests     []test         `yaml:"tests"`
}

// test is one set of input series with the checks that run against it.
type test struct {
	Name           string            `yaml:"name"`
	Interval       model.Duration    `yaml:"interval"`
	Start          string            `yaml:"start_timestamp"`
	Input          []inputSeries     `yaml:"input_series"`
	Alerts         []alertCheck      `yaml:"alert_rule_test"`
	Queries        []queryCheck      `yaml:"promql_expr_test"`
	ExternalLabels map[string]string `yaml:"external_labels"`
	ExternalURL    string            `yaml:"external_url"`
}

// alertCheck lists the alerts with one name that are expected to be firing at a time.
type alertCheck struct {
	At   model.Duration `yaml:"eval_time"`
	Name string         `yaml:"alertname"`
	Want []wantedAlert  `yaml:"exp_alerts"`
}

type wantedAlert struct {
	Labels      map[string]string `yaml:"exp_labels"`
	Annotations map[string]string `yaml:"exp_annotations"`
}

// queryCheck lists the samples that an expression is expected to give at a time.
type queryCheck struct {
	At   model.Duration `yaml:"eval_time"`
	Expr string         `yaml:"expr"`
	Want []wantedSample `yaml:"exp_samples"`
}

type wantedSample struct {
	Labels string
	Value  float64
}

// inputSeries is a series' labels, and its values in promtool's notation.
type inputSeries struct{ Series, Values string }

// repetition finds the counts in values such as "1+2x30".
var repetition = regexp.MustCompile(`x\s*(\d+)`)

// Parse parses and checks a test file, in any encoding that package yamlfile accepts. Its errors
// are worded for people.
func Parse(content []byte) (*File, error) {
	text, err := yamlfile.Text(content, rule.MaxFileSize)
	if err != nil {
		return nil, err
	}

	f := &File{}
	if err := yamlfile.Unmarshal(text, f); err != nil {
		if strings.Contains("\n"+text, "\ngroups:") {
			return nil, errors.New("this is a rule file; a test file names it under rule_files")
		}
		return nil, err
	}
	if f.Checks() == 0 {
		return nil, errors.New("the file has no alert_rule_test and no promql_expr_test")
	}

	f.Step = cmp.Or(f.Step, model.Duration(time.Minute))
	for i := range f.Tests {
		t := &f.Tests[i]
		t.Name = cmp.Or(t.Name, strconv.Itoa(i+1))
		t.Interval = cmp.Or(t.Interval, f.Step)
		if slices.ContainsFunc(t.Alerts, func(c alertCheck) bool { return c.Name == "" }) {
			return nil, fmt.Errorf("test %q has an alert_rule_test without an alertname", t.Name)
		}
		if t.lastCheckTime()/f.Step > maxSteps {
			return nil, fmt.Errorf("test %q takes more than %d evaluations; raise evaluation_interval", t.Name, maxSteps)
		}

		// The samples are counted before parsing, since Prometheus' parser allocates any number of
		// them.
		samples := 0.0
		for _, in := range t.Input {
			for _, found := range repetition.FindAllStringSubmatch(in.Values, -1) {
				n, _ := strconv.ParseFloat(found[1], 64) // infinite if out of range
				samples += n
			}
		}
		if samples > memstore.MaxSamples {
			return nil, fmt.Errorf("test %q has more than %d input samples; raise its interval", t.Name, memstore.MaxSamples)
		}
	}
	return f, nil
}

// Checks returns the number of alert checks and query checks in the file.
func (f *File) Checks() int {
	n := 0
	for _, t := range f.Tests {
		n += len(t.Alerts) + len(t.Queries)
	}
	return n
}

// lastCheckTime returns the time of the test's last check, counted from the test's start.
func (t *test) lastCheckTime() model.Duration {
	var last model.Duration
	for _, c := range t.Alerts {
		last = max(last, c.At)
	}
	for _, c := range t.Queries {
		last = max(last, c.At)
	}
	return last
}

// startTime parses the test's start_timestamp. The default is the Unix epoch.
func (t *test) startTime() (time.Time, error) {
	if seconds, err := strconv.ParseUint(cmp.Or(t.Start, "0"), 10, 33); err == nil {
		return time.Unix(int64(seconds), 0), nil
	}
	start, err := time.Parse(time.RFC3339, t.Start)
	if err != nil {
		return start, fmt.Errorf("start_timestamp %q is neither Unix seconds nor RFC 3339", t.Start)
	}
	return start, nil
}

// addTo adds the series' values to store, one for each interval from start on.
func (in inputSeries) addTo(store *memstore.Store, start time.Time, interval model.Duration) error {
	promQL := parser.NewParser(parser.Options{})
	series, err := promQL.ParseMetric(in.Series)
	if err != nil {
		return err
	}
	if strings.Contains(in.Values, "{{") {
		return errors.New("native histograms are not supported")
	}
	_, values, err := promQL.ParseSeriesDesc("{} " + strings.Join(strings.Fields(in.Values), " "))
	if err != nil {
		return err
	}

	for i, v := range values {
		if v.Omitted {
			continue
		}
		if err := store.Add(series.WithoutEmpty(), start.UnixMilli()+int64(i)*time.Duration(interval).Milliseconds(), v.Value); err != nil {
			return err
		}
	}
	return nil
}
