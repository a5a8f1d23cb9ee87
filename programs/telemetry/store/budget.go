package store

import (
	"maps"
	"time"

	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
)

// The limits of a source with a device set, such as a broker with its sensors. They apply per
// device that the source may have, and come on top of the poller's own limits. A poll of 20 series
// is charged as 30 samples.
const (
	deviceSeries = 32     // new series at once, and as many again in each seriesIdleTimeout
	deviceRate   = 2      // samples per second
	deviceBurst  = 10_000 // samples; a backlog of five hours
)

// deviceSetBudget limits the samples and new series of one device set, whichever machine polls it.
type deviceSetBudget struct {
	maxDevices         int
	samples, newSeries *rate.Limiter
}

// newSeriesLimiter allows n new series at once, and n more in each seriesIdleTimeout.
func newSeriesLimiter(n int) *rate.Limiter {
	return rate.NewLimiter(rate.Limit(float64(n)*float64(second)/float64(seriesIdleTimeout)), n)
}

// budgetOf returns the budget of the source that a device belongs to, or nil if the source has no
// device set. The budget's size comes from the source's signed record, so no poller can enlarge it.
func (d *polledDelivery) budgetOf(device string) *deviceSetBudget {
	source := d.view.Agentless.Source(device)
	budgets := d.store.histories.budgets
	if source == nil {
		return nil
	}

	// Create the budget on first use, and again when the source's limit has changed. Take that
	// chance to forget the budgets of sources that have gone.
	if b, maxDevices := budgets[source.GetId()], int(source.GetPolled().GetMaxDevices()); b == nil || b.maxDevices != maxDevices {
		maps.DeleteFunc(budgets, func(id string, _ *deviceSetBudget) bool { return d.view.Machine(id) == nil })
		budgets[source.GetId()] = &deviceSetBudget{maxDevices, rate.NewLimiter(rate.Limit(maxDevices*deviceRate), maxDevices*deviceBurst), newSeriesLimiter(maxDevices * deviceSeries)}
	}
	return budgets[source.GetId()]
}

// chargeReport charges each poll of a report to the budget of its device's source. Polls that no
// such budget covers are charged to the poller. It returns false if that exceeds the poller's
// limit.
func (d *polledDelivery) chargeReport(polled *agentlessv1.Report) bool {
	now := time.UnixMilli(d.now)
	pollerCost := entryCost
	for _, p := range polled.GetPolls() {
		cost := entryCost + len(p.GetSeries())
		if b := d.budgetOf(p.GetDevice()); b == nil || !b.samples.AllowN(now, cost) {
			pollerCost += cost
		}
	}
	return d.sampleLimiter.AllowN(now, min(pollerCost, polledBurst))
}

// chargeNewSeries charges one new series to the budget of the device's source, or else to the
// poller. If both are used up, it records a complaint and returns false.
func (d *polledDelivery) chargeNewSeries(device string) bool {
	now := time.UnixMilli(d.now)
	budget := d.budgetOf(device)
	switch {
	case budget != nil && budget.newSeries.AllowN(now, 1), d.seriesLimiter.AllowN(now, 1):
		return true
	case budget != nil:
		d.complain("polls a source with more than %d series for each device that it may have, so new ones are dropped", deviceSeries)
	default:
		d.complain("polls more than %d series, so new ones are dropped", maxPollerSeries)
	}
	return false
}

// isSource reports whether id is the ID of a source with a device set. If the roster does not have
// the ID yet, isSource reports whether the ID has the form of a source's own ID.
func (v *view) isSource(id string) bool {
	if m := v.Machine(id); m != nil {
		return m.GetPolled().GetIsSource()
	}
	return id == fleet.DeviceID(fleet.SourceOf(id), "")
}
