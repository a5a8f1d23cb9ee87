package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/internal/testing/needtest"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

func (p program) applyRules(text string) {
	p.apply(&fleetv1.Document{Kind: fleet.RulesDocument, Revision: 1, Body: []byte(text)})
}

func await(t *testing.T, s *telemetrytest.Server, path, part string) (answer string) {
	t.Helper()
	waittest.Until(t, path+" has "+part, func() bool {
		answer, _ = s.Get(t.Context(), path)
		return strings.Contains(answer, part)
	})
	return answer
}

// exporterSample is what node_exporter says of a disk.
func exporterSample() []byte {
	return telemetrytest.EncodeWrite(telemetrytest.Sample{
		Labels: []string{"__name__", "node_filesystem_avail_bytes", "device", "/dev/vda", "instance", "nas:9100"}, At: time.Now(), Value: 1500,
	})
}

func TestRulesAndAlertsAreListedAsPrometheusDoes(t *testing.T) {
	needtest.Programs(t, "prometheus")
	const rules = `groups:
  - name: disks
    interval: 1s
    limit: 7
    rules:
      - {record: "avail:sum", expr: sum(node_filesystem_avail_bytes)}
      - {record: "avail:max", expr: max(node_filesystem_avail_bytes), labels: {team: ops}}
      - {alert: Never, expr: node_filesystem_avail_bytes<0, keep_firing_for: 5m}
      - alert: Full
        expr: node_filesystem_avail_bytes<2000
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has {{ $value }} bytes"}
      - {alert: Waiting, expr: node_filesystem_avail_bytes, for: 1h}
`
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(rules), 0o600))
	prometheus, err := telemetrytest.Prometheus(waittest.Context(t), dir, "rule_files: [rules.yml]")
	must(t, err)
	defer prometheus.Kill()
	p := start(t, t.TempDir())
	p.applyRules(rules)
	servers := []*telemetrytest.Server{prometheus, p.Server}
	for _, s := range servers {
		must(t, s.Write(t.Context(), exporterSample()))
		await(t, s, "/api/v1/alerts", `"firing"`)
		await(t, s, "/api/v1/alerts", `"pending"`)
	}
	// Times and the file's name have to be there, with any value of their type.
	varying := regexp.MustCompile(`"(file|activeAt|lastEvaluation)":"[^"]+"|"(evaluationTime)":[-+.e\d]+`)
	for _, path := range []string{"rules", "rules?type=alert", "rules?type=record", "alerts"} {
		var answers [2]any
		for i, s := range servers {
			text, err := s.Get(t.Context(), "/api/v1/"+path)
			must(t, err)
			must(t, json.Unmarshal([]byte(varying.ReplaceAllString(text, `"$1$2":""`)), &answers[i]))
		}
		if diff := cmp.Diff(answers[0], answers[1], cmpopts.SortSlices(func(a, b any) bool { return fmt.Sprint(a) < fmt.Sprint(b) })); diff != "" {
			t.Errorf("%s (-Prometheus +warren):\n%s", path, diff)
		}
	}
	for query, want := range map[string]string{
		"type=other":                           `400 {"error":"invalid parameter`,
		"match[]={":                            `400 {"error":"invalid parameter`,
		"rule_group[]=other":                   `"groups":[]`,
		"rule_name[]=Never&file[]=else":        `"groups":[]`,
		"rule_name[]=Full&exclude_alerts=true": `"rules":[{"alerts":[],"annotations":{"summary"`,
		`match[]={severity="critical"}`:        `"rules":[{"alerts":[{"labels":{"alertname":"Full"`,
	} {
		p.want("/api/v1/rules?"+query, want)
	}
}

func TestRulesAndAlertsAreFilteredByScope(t *testing.T) {
	p := startWithSamples(t)
	p.applyRules(`groups: [{name: a, interval: 1s, rules: [
  {alert: Broken, expr: warren_up * on() warren_up}, {alert: Bank, expr: 'warren_load1{customer!=""}'}, {alert: Busy, expr: warren_load1}]}]`)
	await(t, p.Server, "/api/v1/rules", "duplicate series")
	for _, path := range []string{"/api/v1/rules", "/api/v1/alerts"} {
		for caller, may := range map[string]bool{"": true, "0a": true, "0b": false, "stranger": false} {
			p.Caller = caller
			got, err := p.Get(t.Context(), path)
			if err != nil || strings.Contains(got, "vault") != may || strings.Contains(got, `"web"`) == (caller == "stranger") || strings.Contains(got, "null") {
				t.Errorf("%s for %q: %s, %v", path, caller, got, err)
			}
		}
	}
	p.Caller = "0b"
	p.want("/api/v1/rules?rule_name[]=Bank", `"state":"inactive"`)
	p.want("/api/v1/rules?rule_name[]=Broken", `"health":"err"`)
}

func TestRulesAboutMetricsThatNobodyReportsGetANote(t *testing.T) {
	p := start(t, t.TempDir())
	p.Caller = "0a"
	check := func(want ...string) {
		t.Helper()
		answer, err := fleetv1connect.NewAlertServiceClient(rpc.Client(p, p.URL)).CheckRules(t.Context(), &fleetv1.CheckRulesRequest{Content: []byte(`groups: [{name: a, rules: [
  {alert: Down, expr: up == 0 or warren_up == 0 or up},
  {record: free, expr: node_filesystem_avail_bytes},
  {alert: Full, expr: free < 1 unless ALERTS},
  {alert: Any, expr: '{__name__=~"node_.+"} or {__name__=~"warren_load.+"}'}]}]`)})
		must(t, err)
		if diff := cmp.Diff(want, answer.GetWarnings()); diff != "" {
			t.Error(diff)
		}
	}
	const (
		up     = `rule "Down" reads up, which no machine reports; use warren_up, or send this metric by remote write`
		advice = ", which no machine reports; use one of the warren_ series, or send this metric by remote write"
	)
	check(up, `rule "free" reads node_filesystem_avail_bytes`+advice, `rule "Any" reads node_.+`+advice)
	must(t, p.Write(t.Context(), exporterSample()))
	check(up)
}

func TestEveryQueryOfTheGrafanaDashboardFindsSeries(t *testing.T) {
	p := start(t, t.TempDir())
	var reading []fleet.Sample
	for _, m := range series.All() {
		if m.Name != series.Load1 && m.Name != series.Time {
			s := fleet.Sample{Name: m.Name, Value: 1}
			if m.Label != "" {
				s.LabelValue = "thing"
			}
			reading = append(reading, s)
		}
	}
	_, err := p.deliver("02", 1, 3, 3, reading...)
	must(t, err)
	p.applyRules("groups: [{name: a, interval: 1s, rules: [{alert: Up, expr: warren_up}]}]")
	await(t, p.Server, "/api/v1/query?query=ALERTS", `"firing"`)

	var dashboard struct {
		Templating struct {
			List []struct{ Name, Type, Query, AllValue string }
		}
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal([]byte(await(t, p.Server, "/api/v1/grafana-dashboard.json", "panels")), &dashboard))
	var all []string
	for _, v := range dashboard.Templating.List {
		all = append(all, "$"+v.Name, v.AllValue)
	}
	expand := func(expr string) string { return url.QueryEscape(strings.NewReplacer(all...).Replace(expr)) }
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			parts := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).FindStringSubmatch(v.Query)
			p.want("/api/v1/label/"+parts[2]+"/values?match[]="+expand(parts[1]), `"data":["`)
		}
	}
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			p.want("/api/v1/query?query="+expand(target.Expr), `"value":[`)
			queries++
		}
	}
	if queries < 10 {
		t.Errorf("the dashboard has %d queries", queries)
	}
}

func TestAnExportersMachineIsItsInstance(t *testing.T) {
	p := start(t, t.TempDir())
	must(t, p.Write(t.Context(), exporterSample()))
	p.applyRules("groups: [{name: a, interval: 1s, rules: [{alert: Full, expr: node_filesystem_avail_bytes}]}]")
	var alerts []*fleetv1.Alert
	waittest.Until(t, "the alert is listed", func() bool {
		list, err := fleetv1connect.NewAlertServiceClient(rpc.Client(p, p.URL)).List(t.Context(), &fleetv1.ListAlertsRequest{})
		must(t, err)
		alerts = list.GetAlerts()
		return len(alerts) > 0
	})
	if a := alerts[0]; a.GetDevice() != "nas:9100" || a.GetLabels()["device"] != "/dev/vda" {
		t.Error(a)
	}
}
