package dispatch

import (
	"context"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/job/results"
	"warren/internal/retry"
)

const (
	alertsEvery = 5 * time.Second
	// SameFiring is by how much controllers may differ on when an alert began. A
	// remediation's run is numbered by that time, in Unix milliseconds.
	SameFiring = 30 * time.Second
)

// pollAlerts asks for the alerts while they are wanted.
func (d *Dispatcher) pollAlerts(ctx context.Context, wanted <-chan struct{}, to chan<- []*fleetv1.Alert) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wanted:
		}
		asking, stop := context.WithTimeout(ctx, callTimeout)
		all, err := d.cfg.Alerts(asking)
		stop()
		if err != nil {
			d.cfg.Log.Debug("alerts could not be read", "err", err)
		}
		select {
		case <-ctx.Done():
		case to <- all:
		}
		retry.Pause(ctx, alertsEvery)
	}
}

// alerted takes the alerts over that call for action: they fire for one machine, on a
// fresh reading, and no silence or maintenance window covers them.
func (l *leader) alerted(all []*fleetv1.Alert) {
	firing := map[string][]*fleetv1.Alert{}
	for _, a := range all {
		if a.GetState() == "firing" && a.GetNode() != "" && !a.GetStale() && a.GetSilencedUntil() == 0 {
			firing[a.GetName()] = append(firing[a.GetName()], a)
		}
	}
	for id, mem := range l.open {
		if h := mem.of; h != nil && h.remediates() {
			rule := h.GetTerms().GetTrigger().GetAlert()
			same := slices.EqualFunc(l.firing[rule], firing[rule], func(a, b *fleetv1.Alert) bool { return a.GetId() == b.GetId() && a.GetSince() == b.GetSince() })
			if !same {
				l.dirty[id] = true
			}
		}
	}
	l.firing = firing
}

// remediate starts one run for each firing.
func (s steering) remediate() {
	byNode := map[string][]*fleetv1.Alert{}
	for _, a := range s.l.firing[s.GetTerms().GetTrigger().GetAlert()] {
		byNode[a.GetNode()] = append(byNode[a.GetNode()], a)
	}
	if len(byNode) == 0 {
		s.mem.remedied = nil
		return
	}
	for _, t := range s.targets {
		i := slices.IndexFunc(byNode[t.hex], func(a *fleetv1.Alert) bool { return !s.remedied(t, a) })
		if i < 0 || !t.wanted || !s.l.reachable(t.machine, s.mem, s.now) {
			continue
		}
		a := byNode[t.hex][i]
		run := uint64(max(a.GetSince(), 1))
		for _, e := range s.all[t.ID] {
			run = max(run, e.Run+1)
		}
		if !s.mayRun(t.ID) { // which start notes at once
			set(&s.mem.remedied, a.GetId(), a.GetSince())
		}
		s.start(t, &call{Key: s.key(t, run), alert: a.GetId(), thing: a.GetThing(), firing: a.GetSince()})
	}
}

func (s steering) remedied(t target, a *fleetv1.Alert) bool {
	future := s.now.Add(time.Hour).UnixMilli()
	return s.mem.remedied[a.GetId()] == a.GetSince() || slices.ContainsFunc(t.runs, func(e *results.Entry) bool {
		at := int64(e.Run)
		if at > future { // the numbers go on from a clock that was ahead
			at = e.Time
		}
		return e.Alert == a.GetId() && at >= a.GetSince()-SameFiring.Milliseconds() && at <= future
	})
}
