package alert

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// lacking lists the newer default rules that a file does not name.
func (e *Engine) lacking(ctx context.Context, file *rule.File) (out []*fleetv1.LackingRule) {
	scope, m := e.caller(ctx)
	watched := len(m.devices.named) > 0 && m.ReadsAll(scope)
	var sources, sensors bool
	for _, row := range m.devices.named {
		sources = sources || row.GetPolled().GetIsSource()
		for device := range m.Agentless.DevicesOfSet(fleet.SourceOf(row.GetId())) {
			sensors = sensors || sensor(device)
			break // all are of one class
		}
	}
	evaluator := rule.Evaluator{Engine: e.cfg.Query, Storage: e.cfg.Storage}
	finds := func(selection string) bool {
		vector, err := evaluator.Query(ctx, "count("+selection+")", time.Now())
		return len(vector) > 0 || err != nil
	}
	reported := func(metric string) bool { return finds(metric + `{class!="sensor"}`) }
	for _, r := range file.Lacking(e.defaults) {
		metrics := r.Metrics
		if slices.Contains(metrics, series.InterfaceUplink) {
			metrics = []string{series.InterfaceUplink} // such a rule watches only uplinks
		}
		needed := watched
		switch {
		case !watched:
		case r.Alert == rule.SourceDown:
			needed = sources
		case strings.HasPrefix(r.Alert, "Outlier"): // these only inform, so their absence is worth no warning
			needed = false
		case slices.Contains(metrics, series.VirusProtection): // a scanner that only scans on request cannot be switched off
			needed = finds(series.VirusProtection + " == 1")
		case strings.HasPrefix(r.Alert, "Sensor"):
			needed = sensors
		case !r.ReadsPresence():
			needed = slices.ContainsFunc(metrics, reported)
		}
		out = append(out, &fleetv1.LackingRule{Name: r.Alert, Needed: needed})
	}
	return out
}

// lackingWarning has one sentence if rules are lacking that there is a use for.
func lackingWarning(lacking []*fleetv1.LackingRule) []string {
	var names []string
	for _, r := range lacking {
		if r.GetNeeded() {
			names = append(names, r.GetName())
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the file lacks newer default rules that would watch your devices: %s; copy them from warren alerts rules show --defaults, or name them in a comment",
		strings.Join(names, ", "))}
}
