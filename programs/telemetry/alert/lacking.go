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

// lackingRules lists the newer default rules that file lacks. It marks a rule as needed if the mesh
// has devices that the rule would watch, but only for a caller who may read all devices.
func (e *Engine) lackingRules(ctx context.Context, file *rule.File) (out []*fleetv1.LackingRule) {
	scope, m := e.callerScope(ctx)
	mayBeNeeded := len(m.devices.byName) > 0 && m.ReadsAll(scope)
	var hasSources, hasSensors bool
	for _, row := range m.devices.byName {
		hasSources = hasSources || row.GetPolled().GetIsSource()
		for device := range m.Agentless.DevicesOfSet(fleet.SourceOf(row.GetId())) {
			hasSensors = hasSensors || isSensor(device)
			break // all devices of a set have the same class
		}
	}

	evaluator := rule.Evaluator{Engine: e.cfg.Query, Storage: e.cfg.Storage}
	hasSeries := func(selector string) bool {
		vector, err := evaluator.Query(ctx, "count("+selector+")", time.Now())
		return len(vector) > 0 || err != nil
	}
	isReported := func(metric string) bool { return hasSeries(metric + `{class!="sensor"}`) }

	for _, r := range file.Lacking(e.defaults) {
		metrics := r.Metrics
		if slices.Contains(metrics, series.InterfaceUplink) {
			metrics = []string{series.InterfaceUplink} // such a rule watches only uplinks
		}

		// Decide whether the mesh has anything for this rule to watch. A rule about presence that
		// no case names is needed as soon as there is any polled device.
		needed := mayBeNeeded
		switch {
		case !mayBeNeeded:
		case r.Alert == rule.SourceDown:
			needed = hasSources
		case strings.HasPrefix(r.Alert, "Outlier"):
			// These rules only inform, so their absence needs no warning.
			needed = false
		case slices.Contains(metrics, series.VirusProtection): // a scanner that only scans on request cannot be switched off
			needed = hasSeries(series.VirusProtection + " == 1")
		case strings.HasPrefix(r.Alert, "Sensor"):
			needed = hasSensors
		case !r.ReadsPresence():
			needed = slices.ContainsFunc(metrics, isReported)
		}
		out = append(out, &fleetv1.LackingRule{Name: r.Alert, Needed: needed})
	}
	return out
}

// lackingWarning returns one warning that names the lacking rules that are needed, or nil if there
// are none.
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
