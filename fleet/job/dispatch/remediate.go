package dispatch

import (
	"context"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/job/results"
	"warren/internal/retry"
)

// A remediation is a job that names an alert rule. The leading controller polls the alerts, and
// hands a machine one run of the job each time that the rule begins to fire for it.

const (
	alertsEvery = 5 * time.Second
	// SameFiring is how far controllers may disagree about when an alert began to fire. A run of a
	// remediation is numbered by that time, in Unix milliseconds.
	SameFiring = 30 * time.Second
)

// pollAlerts fetches the alerts whenever the leader signals on wanted, and sends them to out.
func (d *Dispatcher) pollAlerts(ctx context.Context, wanted <-chan struct{}, out chan<- []*fleetv1.Alert) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wanted:
		}

		callCtx, stop := context.WithTimeout(ctx, callTimeout)
		all, err := d.cfg.Alerts(callCtx)
		stop()
		if err != nil {
			d.cfg.Log.Debug("alerts could not be read", "err", err)
		}

		select {
		case <-ctx.Done():
		case out <- all:
		}
		retry.Pause(ctx, alertsEvery)
	}
}

// updateFiring records the alerts that call for action: they fire for one machine, on a fresh
// reading, and no silence or maintenance window covers them. It marks the remediations whose alerts
// have changed as dirty.
func (l *leader) updateFiring(all []*fleetv1.Alert) {
	firing := map[string][]*fleetv1.Alert{}
	for _, a := range all {
		firesForMachine := a.GetState() == "firing" && a.GetNode() != ""
		if firesForMachine && !a.GetStale() && a.GetSilencedUntil() == 0 {
			firing[a.GetName()] = append(firing[a.GetName()], a)
		}
	}

	for id, mem := range l.open {
		if j := mem.stored; j != nil && j.isRemediation() {
			rule := j.GetTerms().GetTrigger().GetAlert()
			same := slices.EqualFunc(l.firing[rule], firing[rule], func(a, b *fleetv1.Alert) bool { return a.GetId() == b.GetId() && a.GetSince() == b.GetSince() })
			if !same {
				l.dirty[id] = true
			}
		}
	}
	l.firing = firing
}

// startRemediations starts one run for each time that the job's alert fires on a target.
func (p jobPass) startRemediations() {
	byNode := map[string][]*fleetv1.Alert{}
	for _, a := range p.leader.firing[p.GetTerms().GetTrigger().GetAlert()] {
		byNode[a.GetNode()] = append(byNode[a.GetNode()], a)
	}
	if len(byNode) == 0 {
		p.mem.remedied = nil
		return
	}

	for _, t := range p.targets {
		i := slices.IndexFunc(byNode[t.textID], func(a *fleetv1.Alert) bool { return !p.isRemedied(t, a) })
		if i < 0 || !t.wanted || !p.leader.canCallNow(t.machine, p.mem, p.now) {
			continue
		}

		// The run's number has to exceed all earlier numbers on that machine.
		a := byNode[t.textID][i]
		run := uint64(max(a.GetSince(), 1))
		for _, e := range p.resultsByNode[t.ID] {
			run = max(run, e.Run+1)
		}

		if !p.mayRun(t.ID) { // startRun records the refusal at once, without a call
			setInMap(&p.mem.remedied, a.GetId(), a.GetSince())
		}
		p.startRun(t, &call{Key: p.resultKey(t, run), alert: a.GetId(), alertSubject: a.GetThing(), firingSince: a.GetSince()})
	}
}

// isRemedied reports whether a run has already been handed out for this firing of the alert,
// according to the leader's memory or to the stored results.
func (p jobPass) isRemedied(t target, a *fleetv1.Alert) bool {
	future := p.now.Add(time.Hour).UnixMilli()
	// A run's number is the start of the firing that it was for, so a stored run is for this firing
	// if its number is at most SameFiring before this start.
	return p.mem.remedied[a.GetId()] == a.GetSince() || slices.ContainsFunc(t.runs, func(e *results.Entry) bool {
		firingStart := int64(e.Run)
		if firingStart > future { // the run numbers continue from a clock that was ahead
			firingStart = e.Time
		}
		return e.Alert == a.GetId() && firingStart >= a.GetSince()-SameFiring.Milliseconds() && firingStart <= future
	})
}
