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

// Listen passes readings on to store, and notes what the failing checks in each machine's
// newest one say. That stays in memory: every reading repeats it.
func (e *Engine) Listen(store fleetv1connect.DeliveryServiceHandler) fleetv1connect.DeliveryServiceHandler {
	return listener{e, store}
}

type listener struct {
	engine *Engine
	store  fleetv1connect.DeliveryServiceHandler
}

// Deliver implements DeliveryService.
func (l listener) Deliver(ctx context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	receipt, err := l.store.Deliver(ctx, b)
	switch entries := b.GetEntries(); {
	case err != nil || len(entries) == 0:
	case b.GetLane() == string(fleet.PolledSamples):
		l.engine.pollsArrived()
	default:
		if said := series.Complaints(entries[len(entries)-1].GetBody()); len(said) > 0 {
			l.engine.complaints.Store(b.GetNode(), said)
		} else {
			l.engine.complaints.Delete(b.GetNode())
		}
	}
	return receipt, err
}

// pollsArrived evaluates the rules about presence again if that has just changed, since the
// roster may have overtaken the poll that changed it.
func (e *Engine) pollsArrived() {
	const overtakenBy = 30 * time.Second
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.mesh.lastPolled) < overtakenBy {
		e.rules.wakePresence()
	}
}

// quoteChecks gives each match about a failing check its line.
func (e *Engine) quoteChecks(matches []rule.Match) {
	for i, match := range matches {
		held, _ := e.complaints.Load(match.Series.Get("node"))
		said, _ := held.(map[string]string)
		if line := said[match.Series.Get("check")]; line != "" {
			matches[i].Annotations = quoting(match.Annotations, line)
		}
	}
}

// quoting is a copy of annotations with a line as "output" and at the end of the summary. The
// line is added after templates are expanded, so it is never run as one.
func quoting(annotations map[string]string, line string) map[string]string {
	out := map[string]string{"output": line}
	maps.Copy(out, annotations)
	if out["summary"] != "" {
		out["summary"] += ": " + line
	}
	return out
}
