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

// ruleFileName stands where Prometheus names the file of a group.
const ruleFileName = "warren"

const maxSelectors = 16 << 10 // bytes

// object is a JSON object.
type object = map[string]any

// timing is when a rule was last evaluated, and how long that took.
type timing struct {
	began time.Time
	took  time.Duration
}

func (t timing) addTo(o object) object {
	o["lastEvaluation"], o["evaluationTime"] = t.began.UTC(), t.took.Seconds()
	return o
}

// RegisterPrometheus adds /api/v1/rules and /api/v1/alerts of Prometheus' HTTP API
// to mux. As in Prometheus, they know neither silences nor grouped outages.
func (e *Engine) RegisterPrometheus(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/alerts", func(w http.ResponseWriter, r *http.Request) {
		e.answer(w, r, func(scope fleet.Scope) object {
			all := append(slices.Collect(e.state.instances), e.state.own()...)
			return object{"alerts": prometheusAlerts(all, scope, e.mesh.ReadsAll(scope))}
		})
	})
	mux.HandleFunc("GET /api/v1/rules", func(w http.ResponseWriter, r *http.Request) {
		filter, problem := readRuleFilter(r.URL.Query())
		if problem != "" {
			respond(w, http.StatusBadRequest, object{"status": "error", "errorType": "bad_data", "error": problem})
			return
		}
		e.answer(w, r, func(scope fleet.Scope) object { return object{"groups": e.prometheusGroups(filter, scope)} })
	})
}

// answer calls data under the mutex. Before the first evaluation an empty list
// would pass for good news, so the answer is an error.
func (e *Engine) answer(w http.ResponseWriter, r *http.Request, data func(fleet.Scope) object) {
	status, body := http.StatusServiceUnavailable, object{"status": "error", "errorType": "unavailable", "error": "the rules have not been evaluated yet; try again in a few seconds"}
	e.mu.Lock()
	if !e.evaluatedAt.IsZero() {
		status, body = http.StatusOK, object{"status": "success", "data": data(e.mesh.Scope(r.Header))}
	}
	e.mu.Unlock()
	respond(w, status, body)
}

func respond(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the caller has gone
}

// ruleFilter is the parameters of /api/v1/rules.
type ruleFilter struct {
	url.Values
	kind          string // "alert", "record" or empty
	selectors     [][]*labels.Matcher
	withoutAlerts bool
}

func readRuleFilter(query url.Values) (f ruleFilter, problem string) {
	f = ruleFilter{Values: query, kind: strings.ToLower(query.Get("type"))}
	if !slices.Contains([]string{"", "alert", "record"}, f.kind) {
		return f, `invalid parameter "type": expected alert or record`
	}
	var err error
	if f.withoutAlerts, err = strconv.ParseBool(cmp.Or(query.Get("exclude_alerts"), "false")); err != nil {
		return f, `invalid parameter "exclude_alerts": expected true or false`
	}
	if len(strings.Join(query["match[]"], "")) > maxSelectors {
		return f, `invalid parameter "match[]": the selectors are longer than 16 KiB`
	}
	if f.selectors, err = parser.NewParser(parser.Options{}).ParseMetricSelectors(query["match[]"]); err != nil {
		return f, `invalid parameter "match[]": ` + err.Error()
	}
	return f, ""
}

func (f ruleFilter) admits(g *rule.Group, r *rule.Rule) bool {
	among := func(parameter, value string) bool {
		return !f.Has(parameter) || slices.Contains(f.Values[parameter], value)
	}
	selects := func(selector []*labels.Matcher) bool {
		return !slices.ContainsFunc(selector, func(m *labels.Matcher) bool { return !m.Matches(r.Labels[m.Name]) })
	}
	return among("file[]", ruleFileName) && among("rule_group[]", g.Name) && among("rule_name[]", r.Name()) &&
		(f.kind == "" || (f.kind == "alert") == (r.Alert != "")) &&
		(len(f.selectors) == 0 || slices.ContainsFunc(f.selectors, selects))
}

// prometheusGroups needs the mutex.
func (e *Engine) prometheusGroups(filter ruleFilter, scope fleet.Scope) []object {
	groups := []object{}
	for _, g := range e.rules.Groups {
		var rules []object
		whole := timing{began: e.rules.timings[g.Rules[0]].began}
		for _, r := range g.Rules {
			whole.took += e.rules.timings[r].took
			if filter.admits(g, r) && (!scope.Confined() || e.isDefault(g, r)) {
				rules = append(rules, e.prometheusRule(g, r, scope, filter.withoutAlerts))
			}
		}
		if len(rules) > 0 {
			groups = append(groups, whole.addTo(object{"name": g.Name, "file": ruleFileName, "rules": rules, "interval": g.Interval.Seconds(), "limit": g.Limit}))
		}
	}
	return groups
}

// prometheusRule needs the mutex. A rule's state follows from the alerts in scope alone.
func (e *Engine) prometheusRule(g *rule.Group, r *rule.Rule, scope fleet.Scope, withoutAlerts bool) object {
	out := e.rules.timings[r].addTo(object{"name": r.Name(), "query": r.Query(), "type": "recording", "health": "ok"})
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
	state := "inactive"
	for _, a := range alerts {
		if state != firing {
			state = a.State
		}
	}
	if withoutAlerts {
		alerts = alerts[:0]
	}
	maps.Copy(out, object{
		"type": "alerting", "state": state, "alerts": alerts, "annotations": orEmpty(r.Annotations),
		"duration": time.Duration(r.For).Seconds(), "keepFiringFor": time.Duration(r.KeepFiringFor).Seconds(),
	})
	return out
}

// causeWithheld replaces an error that may name series outside the reader's scope.
const causeWithheld = `"warren alerts" shows an admin why`

type prometheusAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	State       string            `json:"state"`
	ActiveAt    time.Time         `json:"activeAt"`
	Value       string            `json:"value"`
}

// prometheusAlerts describes the instances that are not nil and lie within a scope.
func prometheusAlerts(instances []*instance, scope fleet.Scope, readsAll bool) []prometheusAlert {
	instances = slices.DeleteFunc(instances, func(in *instance) bool {
		isHidden := in == nil || in.Rule == registerKey || !scope.Has(in.Node)
		return isHidden || in.Node == "" && !readsAll
	})
	slices.SortFunc(instances, func(a, b *instance) int { return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.ID, b.ID)) })
	out := make([]prometheusAlert, len(instances))
	for i, in := range instances {
		out[i] = prometheusAlert{orEmpty(in.Labels), orEmpty(in.Annotations), pending, in.Since.UTC(), strconv.FormatFloat(in.Value, 'e', -1, 64)}
		if in.firing() {
			out[i].State = firing
		}
	}
	return out
}

// orEmpty keeps null out of the JSON.
func orEmpty(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}
