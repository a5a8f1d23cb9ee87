package store

import (
	"maps"
	"time"

	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
)

// What a source with a device set may send beside its poller's own budget, for each device that
// it may have. A poll of 20 series counts for 30 samples.
const (
	deviceSeries = 32     // at once, and as many in each seriesMemory
	deviceRate   = 2      // samples a second
	deviceBurst  = 10_000 // a backlog of five hours
)

// budget limits the series of one device set, whichever machine polls it.
type budget struct {
	devices            int
	samples, newSeries *rate.Limiter
}

func seriesLimiter(n int) *rate.Limiter {
	return rate.NewLimiter(rate.Limit(float64(n)*float64(second)/float64(seriesMemory)), n)
}

// budgetOf returns the budget of a device's source, or nil if that has no device set. Its size is
// signed, so that no poller can enlarge it.
func (d *polledDelivery) budgetOf(device string) *budget {
	row := d.view.Agentless.Source(device)
	all := d.store.histories.budgets
	if row == nil {
		return nil
	}
	if b, n := all[row.GetId()], int(row.GetPolled().GetMaxDevices()); b == nil || b.devices != n {
		maps.DeleteFunc(all, func(id string, _ *budget) bool { return d.view.Machine(id) == nil })
		all[row.GetId()] = &budget{n, rate.NewLimiter(rate.Limit(n*deviceRate), n*deviceBurst), seriesLimiter(n * deviceSeries)}
	}
	return all[row.GetId()]
}

// affords charges a report to the sources of its devices, and what they cannot pay to the poller.
func (d *polledDelivery) affords(r *agentlessv1.Report) bool {
	now := time.UnixMilli(d.now)
	rest := entryCost
	for _, p := range r.GetPolls() {
		cost := entryCost + len(p.GetSeries())
		if b := d.budgetOf(p.GetDevice()); b == nil || !b.samples.AllowN(now, cost) {
			rest += cost
		}
	}
	return d.samples.AllowN(now, min(rest, polledBurst))
}

// mayBeginSeries charges a new series in the same way.
func (d *polledDelivery) mayBeginSeries(device string) bool {
	now := time.UnixMilli(d.now)
	b := d.budgetOf(device)
	switch {
	case b != nil && b.newSeries.AllowN(now, 1), d.newSeries.AllowN(now, 1):
		return true
	case b != nil:
		d.complain("polls a source with more than %d series for each device that it may have, so new ones are dropped", deviceSeries)
	default:
		d.complain("polls more than %d series, so new ones are dropped", maxPollerSeries)
	}
	return false
}

// isSource reports whether an ID stands for a source with a device set, or may yet turn out to.
func (v *view) isSource(id string) bool {
	if m := v.Machine(id); m != nil {
		return m.GetPolled().GetIsSource()
	}
	return id == fleet.DeviceID(fleet.SourceOf(id), "")
}
