package alert

import (
	"context"
	"maps"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// ObserveDeliveries returns a handler that passes the machines' readings on to store. The handler
// also remembers the output of the failing checks in each machine's newest reading. That output is
// kept only in memory, since every reading repeats it.
func (e *Engine) ObserveDeliveries(store fleetv1connect.DeliveryServiceHandler) fleetv1connect.DeliveryServiceHandler {
	return deliveryObserver{e, store}
}

type deliveryObserver struct {
	engine *Engine
	store  fleetv1connect.DeliveryServiceHandler
}

// Deliver implements DeliveryService.
func (o deliveryObserver) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	receipt, err := o.store.Deliver(ctx, batch)
	switch entries := batch.GetEntries(); {
	// Nothing was stored, so there is nothing to remember.
	case err != nil || len(entries) == 0:
	case batch.GetLane() == string(fleet.PolledSamples):
		o.engine.recheckPresenceAfterPolls()
	default:
		// The batch holds a machine's readings, and its last entry is the newest.
		if outputByCheck := series.Complaints(entries[len(entries)-1].GetBody()); len(outputByCheck) > 0 {
			o.engine.checkOutputs.Store(batch.GetNode(), outputByCheck)
		} else {
			o.engine.checkOutputs.Delete(batch.GetNode())
		}
	}
	return receipt, err
}

// recheckPresenceAfterPolls is called when poll results have been stored. If a polled device's
// presence has just changed, it triggers the rules about presence again, because the roster may
// have arrived before the poll that caused the change.
func (e *Engine) recheckPresenceAfterPolls() {
	const maxPollDelay = 30 * time.Second
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.mesh.lastPolledChange) < maxPollDelay {
		e.rules.wakePresenceGroups()
	}
}

// addCheckOutputs adds the output of a failing check to the annotations of each match about that
// check.
func (e *Engine) addCheckOutputs(matches []rule.Match) {
	for i, match := range matches {
		stored, _ := e.checkOutputs.Load(match.Series.Get("node"))
		outputByCheck, _ := stored.(map[string]string)
		if line := outputByCheck[match.Series.Get("check")]; line != "" {
			matches[i].Annotations = withOutput(match.Annotations, line)
		}
	}
}

// withOutput returns a copy of annotations that has line as "output" and at the end of the summary.
// The line is added after the templates are expanded, so it is never run as a template.
func withOutput(annotations map[string]string, line string) map[string]string {
	out := map[string]string{"output": line}
	maps.Copy(out, annotations)
	if out["summary"] != "" {
		out["summary"] += ": " + line
	}
	return out
}
