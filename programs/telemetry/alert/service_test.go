package alert

import (
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

func TestListShowsOnlyWhatTheCallerMayRead(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		if got := must(c.as("ann").List(t.Context(), &fleetv1.ListAlertsRequest{})); got.EvaluatedAt != 0 {
			t.Errorf("before any evaluation: %v", got)
		}
		const outage = "2 machines at berlin are down: db, web"
		c.rules("{alert: Down, expr: warren_up == 0}", "{alert: Busy, expr: warren_load1 > 1}", "{alert: Sum, expr: sum(warren_up)}")
		c.pass(second, "firing: Sum")
		c.at("berlin", "", "web", "db")
		c.down("web", "db")
		c.reports("hq", series.Load1, "", 2)
		c.pass(minute, "firing: "+outage, "firing: Busy on hq")
		for _, each := range []struct {
			caller string
			req    *fleetv1.ListAlertsRequest
			firing uint32
			want   []string
		}{
			{"bob", &fleetv1.ListAlertsRequest{}, 1, []string{"web at berlin is down"}},
			{"bob", &fleetv1.ListAlertsRequest{Node: idOf("db")}, 0, nil},
			{"stranger", &fleetv1.ListAlertsRequest{}, 0, nil},
			{"ann", &fleetv1.ListAlertsRequest{}, 3, []string{"Busy on hq", outage, "Sum"}},
			{"ann", &fleetv1.ListAlertsRequest{Limit: 1}, 3, []string{"Busy on hq"}},
			{"ann", &fleetv1.ListAlertsRequest{Node: idOf("db")}, 1, []string{outage}},
			{"ann", &fleetv1.ListAlertsRequest{Id: alertID("Sum", "")[:6]}, 1, []string{"Sum"}},
		} {
			list := must(c.as(each.caller).List(t.Context(), each.req))
			var got []string
			for _, a := range list.Alerts {
				got = append(got, a.Summary)
			}
			if !cmp.Equal(got, each.want) || list.Firing != each.firing || list.EvaluatedAt == 0 || each.caller == "bob" && strings.Contains(list.String(), idOf("db")) {
				t.Errorf("%s asks {%v}: %v", each.caller, each.req, list)
			}
		}
	})
}

func TestRulesAreShownCheckedAndTested(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		ann, ctx := c.as("ann"), t.Context()
		c.pass(second)
		if got := must(ann.GetRules(ctx, &fleetv1.GetRulesRequest{})); got.Text != rule.Defaults || got.Revision != 0 {
			t.Errorf("at first: %v", got)
		}
		c.rules("{alert: High, expr: x > 1}")
		c.pass(second)
		applied := must(ann.GetRules(ctx, &fleetv1.GetRulesRequest{}))
		if got := must(ann.CheckRules(ctx, &fleetv1.CheckRulesRequest{Content: []byte(applied.Text)})); got.AlertingRules != 1 || applied.Author != "ann" {
			t.Errorf("%v is checked as %v", applied, got)
		}
		if _, err := ann.CheckRules(ctx, &fleetv1.CheckRulesRequest{Content: []byte("groups: 1")}); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("a faulty file: %v", err)
		}

		req := &fleetv1.TestRulesRequest{Content: []byte("tests: [{input_series: [{series: x, values: 2}], alert_rule_test: [{alertname: High}]}]")}
		if got := must(ann.TestRules(ctx, req)); got.Checks != 1 || len(got.Failures) != 1 {
			t.Errorf("the rules in force: %v", got)
		}
		req.Content = append(req.Content, "\nrule_files: [own.yaml]"...)
		if _, err := ann.TestRules(ctx, req); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("a missing rule file: %v", err)
		}
		req.RuleFiles = []*fleetv1.NamedRuleFile{{Name: "own.yaml", Content: []byte(strings.Replace(applied.Text, "> 1", "> 5", 1))}}
		if got := must(ann.TestRules(ctx, req)); len(got.Failures) != 0 {
			t.Errorf("a rule file of its own: %v", got)
		}
		if _, err := c.as("bob").TestRules(ctx, req); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("no admin: %v", err)
		}
	})
}
