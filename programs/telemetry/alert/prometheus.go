package alert

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// ruleFileName is reported where Prometheus' API names the file of a group.
const ruleFileName = "warren"

const maxSelectorBytes = 16 << 10

type jsonObject = map[string]any

// timing is when a rule was last evaluated, and how long that took.
type timing struct {
	began time.Time
	took  time.Duration
}

func (t timing) addTo(o jsonObject) jsonObject {
	o["lastEvaluation"], o["evaluationTime"] = t.began.UTC(), t.took.Seconds()
	return o
}

// RegisterPrometheus adds /api/v1/rules and /api/v1/alerts of Prometheus' HTTP API to mux. As in
// Prometheus, these endpoints show neither silences nor grouped outages.
func (e *Engine) RegisterPrometheus(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/alerts", func(w http.ResponseWriter, r *http.Request) {
		e.respondIfEvaluated(w, r, func(scope fleet.Scope) jsonObject {
			all := append(slices.Collect(e.state.allInstances), e.state.selfAlerts()...)
			return jsonObject{"alerts": prometheusAlerts(all, scope, e.mesh.ReadsAll(scope))}
		})
	})

	mux.HandleFunc("GET /api/v1/rules", func(w http.ResponseWriter, r *http.Request) {
		filter, problem := readRuleFilter(r.URL.Query())
		if problem != "" {
			writeJSON(w, http.StatusBadRequest, jsonObject{"status": "error", "errorType": "bad_data", "error": problem})
			return
		}
		e.respondIfEvaluated(w, r, func(scope fleet.Scope) jsonObject { return jsonObject{"groups": e.prometheusGroups(filter, scope)} })
	})
}

// respondIfEvaluated answers with the result of makeData, which it calls with e.mu held. Before the
// first evaluation it answers with an error, because an empty list would pass for good news.
func (e *Engine) respondIfEvaluated(w http.ResponseWriter, r *http.Request, makeData func(fleet.Scope) jsonObject) {
	status, body := http.StatusServiceUnavailable, jsonObject{"status": "error", "errorType": "unavailable", "error": "the rules have not been evaluated yet; try again in a few seconds"}
	e.mu.Lock()
	if !e.evaluatedAt.IsZero() {
		status, body = http.StatusOK, jsonObject{"status": "success", "data": makeData(e.mesh.Scope(r.Header))}
	}
	e.mu.Unlock()
	writeJSON(w, status, body)
}

func writeJSON(w http.ResponseWriter, status int, body jsonObject) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the caller has gone
}

// ruleFilter holds the query parameters of /api/v1/rules.
type ruleFilter struct {
	url.Values
	kind          string // "alert", "record" or empty
	selectors     [][]*labels.Matcher
	withoutAlerts bool
}

// readRuleFilter parses the query parameters. If they are invalid, problem is the message for the
// caller.
func readRuleFilter(query url.Values) (f ruleFilter, problem string) {
	f = ruleFilter{Values: query, kind: strings.ToLower(query.Get("type"))}
	if !slices.Contains([]string{"", "alert", "record"}, f.kind) {
		return f, `invalid parameter "type": expected alert or record`
	}

	var err error
	if f.withoutAlerts, err = strconv.ParseBool(cmp.Or(query.Get("exclude_alerts"), "false")); err != nil {
		return f, `invalid parameter "exclude_alerts": expected true or false`
	}

	if len(strings.Join(query["match[]"], "")) > maxSelectorBytes {
		return f, `invalid parameter "match[]": the selectors are longer than 16 KiB`
	}
	if f.selectors, err = parser.NewParser(parser.Options{}).ParseMetricSelectors(query["match[]"]); err != nil {
		return f, `invalid parameter "match[]": ` + err.Error()
	}
	return f, ""
}

func (f ruleFilter) matchesRule(g *rule.Group, r *rule.Rule) bool {
	// A parameter that is absent admits every value.
	isListed := func(parameter, value string) bool {
		return !f.Has(parameter) || slices.Contains(f.Values[parameter], value)
	}
	matchesLabels := func(selector []*labels.Matcher) bool {
		return !slices.ContainsFunc(selector, func(m *labels.Matcher) bool { return !m.Matches(r.Labels[m.Name]) })
	}

	return isListed("file[]", ruleFileName) && isListed("rule_group[]", g.Name) && isListed("rule_name[]", r.Name()) &&
		(f.kind == "" || (f.kind == "alert") == (r.Alert != "")) &&
		(len(f.selectors) == 0 || slices.ContainsFunc(f.selectors, matchesLabels))
}

// prometheusGroups describes the groups and rules that pass the filter and that scope may see. The
// caller holds e.mu.
func (e *Engine) prometheusGroups(filter ruleFilter, scope fleet.Scope) []jsonObject {
	groups := []jsonObject{}
	for _, g := range e.rules.Groups {
		var rules []jsonObject
		groupTiming := timing{began: e.rules.timings[g.Rules[0]].began}
		for _, r := range g.Rules {
			groupTiming.took += e.rules.timings[r].took
			// A reader who is confined to some customers sees only default rules, because other
			// rules may name any customer.
			if filter.matchesRule(g, r) && (!scope.Confined() || e.isDefaultInDefaultGroup(g, r)) {
				rules = append(rules, e.prometheusRule(g, r, scope, filter.withoutAlerts))
			}
		}
		if len(rules) > 0 {
			groups = append(groups, groupTiming.addTo(jsonObject{"name": g.Name, "file": ruleFileName, "rules": rules, "interval": g.Interval.Seconds(), "limit": g.Limit}))
		}
	}
	return groups
}

// prometheusRule describes one rule. Its state follows only from the alerts in scope. The caller
// holds e.mu.
func (e *Engine) prometheusRule(g *rule.Group, r *rule.Rule, scope fleet.Scope, withoutAlerts bool) jsonObject {
	out := e.rules.timings[r].addTo(jsonObject{"name": r.Name(), "query": r.Query(), "type": "recording", "health": "ok"})
	if cause, failed := e.rules.failures[r]; failed {
		if !e.mesh.ReadsAll(scope) {
			cause = causeWithheld
		}
		out["health"], out["lastError"] = "err", cause
	} else if e.rules.unevaluated[g] {
		out["health"] = "unknown"
	}

	if r.Alert != "" || len(r.Labels) > 0 {
		out["labels"] = r.Labels
	}
	if r.Alert == "" {
		return out
	}

	alerts := prometheusAlerts(slices.Collect(maps.Values(e.state.Active[r.Key])), scope, e.mesh.ReadsAll(scope))
	// The rule is firing if any of its alerts fires, and otherwise pending if it has any alerts.
	state := "inactive"
	for _, a := range alerts {
		if state != stateFiring {
			state = a.State
		}
	}
	if withoutAlerts {
		alerts = alerts[:0]
	}

	maps.Copy(out, jsonObject{
		"type": "alerting", "state": state, "alerts": alerts, "annotations": orEmpty(r.Annotations),
		"duration": time.Duration(r.For).Seconds(), "keepFiringFor": time.Duration(r.KeepFiringFor).Seconds(),
	})
	return out
}

// causeWithheld replaces an error message that may name series outside the reader's scope.
const causeWithheld = `"warren alerts" shows an admin why`

type prometheusAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	State       string            `json:"state"`
	ActiveAt    time.Time         `json:"activeAt"`
	Value       string            `json:"value"`
}

// prometheusAlerts describes the instances that lie within scope, except those of the register. An
// instance about no machine is included only with readsAll. The slice instances is modified.
func prometheusAlerts(instances []*instance, scope fleet.Scope, readsAll bool) []prometheusAlert {
	instances = slices.DeleteFunc(instances, func(in *instance) bool {
		isHidden := in == nil || in.Rule == registerKey || !scope.Has(in.Node)
		return isHidden || in.Node == "" && !readsAll
	})
	slices.SortFunc(instances, func(a, b *instance) int { return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.ID, b.ID)) })

	out := make([]prometheusAlert, len(instances))
	for i, in := range instances {
		out[i] = prometheusAlert{orEmpty(in.Labels), orEmpty(in.Annotations), statePending, in.Since.UTC(), strconv.FormatFloat(in.Value, 'e', -1, 64)}
		if in.isFiring() {
			out[i].State = stateFiring
		}
	}
	return out
}

// orEmpty returns an empty map for nil, so that the JSON has no null.
func orEmpty(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}
