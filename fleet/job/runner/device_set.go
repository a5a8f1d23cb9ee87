package runner

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// SubmitMany implements RunnerService. It accepts runs of one job for many devices without an
// agent. A run on a device of a device set (a sensor or a virtual machine) becomes an order; other
// runs are treated as by Submit.
func (r *Runner) SubmitMany(ctx context.Context, req *jobv1.SubmitManyRequest) (*jobv1.Results, error) {
	plan := r.cfg.Plan()
	from, err := r.authenticateCaller(ctx, plan)
	if err != nil {
		return nil, err
	}
	if len(req.GetRuns()) > job.MaxRuns {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "upgrade the controllers", "a call may hand over at most %d runs", job.MaxRuns)
	}

	out := &jobv1.Results{Results: make([]*jobv1.Result, len(req.GetRuns()))}
	var setRuns []*jobv1.PolledRun
	var resultIndexes []int
	for i, run := range req.GetRuns() {
		if job.ClaimsDeviceSet(run.GetSealed()) {
			setRuns = append(setRuns, run)
			resultIndexes = append(resultIndexes, i)
			continue
		}

		a := &jobv1.Assignment{Manifest: req.GetManifest(), Work: req.GetWork(), Index: run.GetIndex(), Sealed: run.GetSealed(), Proof: run.GetProof()}
		keepResult := func(u *jobv1.RunUpdate) error {
			out.Results[i] = u.GetResult()
			return nil
		}
		if err := r.submitRun(ctx, &jobv1.SubmitRequest{Assignment: a, Run: run.GetRun(), Alert: run.GetAlert()}, keepResult); err != nil {
			return nil, err
		}
	}

	if len(setRuns) > 0 {
		o, refusal := r.checkOfferForDeviceSets(plan, from, &jobv1.Assignment{Manifest: req.GetManifest(), Work: req.GetWork()})
		results, _ := r.orders.acceptRuns(plan, o, refusal, setRuns)
		for i, res := range results {
			res.Stdout = nil
			out.Results[resultIndexes[i]] = res
		}
	}
	return out, nil
}

// checkOfferForDeviceSets is like checkOffer, but checks only what all runs of a job on device sets
// have in common.
func (r *Runner) checkOfferForDeviceSets(plan job.Plan, from identity.NodeID, a *jobv1.Assignment) (o offer, refusal *jobv1.Result) {
	hash := sha256.Sum256(a.GetManifest().GetPayload())
	o = offer{req: &jobv1.SubmitRequest{Assignment: a}, from: from, hash: hash[:]}

	var err error
	if o.Accepted, err = plan.AcceptForDeviceSets(a); err != nil {
		return o, refusalResult(err)
	}
	if _, err := findAction(r.cfg.Actions(), o.Work.GetAction()); err != nil {
		return o, newOutcome(failed, "upgrade warren on "+r.cfg.Name(), "%v", err)
	}
	if _, err := o.Schedule.Zone(time.UTC); err != nil {
		return o, r.notStartedResult(err)
	}
	return o, nil
}

// submitRun is Runner.submitRun for a device of a device set. It sends the state of the run and, if
// req follows the run, every change of that state until the run is over.
func (d *orderDispatcher) submitRun(ctx context.Context, plan job.Plan, from identity.NodeID, req *jobv1.SubmitRequest, send func(*jobv1.RunUpdate) error) error {
	r := d.runner
	bundle := job.Bundle([]*jobv1.SubmitRequest{req})
	o, refusal := r.checkOfferForDeviceSets(plan, from, &jobv1.Assignment{Manifest: bundle.GetManifest(), Work: bundle.GetWork()})
	withOutput := refusal == nil && len(req.GetFollowProof()) > 0
	if err := r.checkFollowProof(o, req); withOutput && err != nil {
		return err
	}

	results, orders := d.acceptRuns(plan, o, refusal, bundle.GetRuns())
	if orders[0] == nil {
		return send(&jobv1.RunUpdate{Result: results[0]})
	}

	var lastSent *jobv1.Result
	for {
		d.mu.Lock()
		res := orders[0].toResult(r.cfg.Key.ID())
		changed := d.changed
		d.mu.Unlock()

		var updates []*jobv1.RunUpdate
		if offset := req.GetStdoutOffset(); withOutput && offset < res.GetStdoutSize() {
			if lastSent == nil { // the first update has a state, and the end comes after the output
				updates = append(updates, &jobv1.RunUpdate{Result: &jobv1.Result{Job: res.GetJob(), Version: res.GetVersion(), State: running, Started: res.GetStarted(), Attempt: res.GetAttempt()}})
			}
			updates = append(updates, &jobv1.RunUpdate{Stdout: res.GetStdout()[offset:], StdoutOffset: offset})
		}
		res.Stdout = nil
		if !proto.Equal(res, lastSent) {
			updates = append(updates, &jobv1.RunUpdate{Result: res})
			lastSent = res
		}

		for _, update := range updates {
			if err := send(update); err != nil {
				return err
			}
		}

		follows := req.GetFollow() || withOutput
		if job.Over(res.GetState()) || !follows {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

// acceptRuns accepts runs of an offer, and returns the result and the order of each run. The order
// is nil if the run was not accepted. A run that is already known is reported in its current state,
// even if the offer is refused. All denied runs together make one entry in the audit log.
func (d *orderDispatcher) acceptRuns(plan job.Plan, o offer, refusal *jobv1.Result, runs []*jobv1.PolledRun) ([]*jobv1.Result, []*order) {
	r := d.runner
	self := r.cfg.Key.ID()
	results := make([]*jobv1.Result, len(runs))
	orders := make([]*order, len(runs))
	devices := make([]*jobv1.Polled, len(runs))

	callerRefusal := r.callerRefusal(plan, o, true)
	for i, run := range runs {
		if o.ID != (job.ID{}) {
			devices[i] = o.Device(run)
		}
		validNumber := offer{Accepted: o.Accepted, req: &jobv1.SubmitRequest{Run: run.GetRun()}}.hasValidRunNumber(time.UTC)
		switch {
		case callerRefusal != nil:
			results[i] = cmp.Or(refusal, callerRefusal)
		case job.PollerOf(devices[i]) != self:
			results[i] = refusalResult(job.ErrNotTarget)
		case !validNumber:
			results[i] = newOutcome(denied, "upgrade the controllers", "the job has no run with the number %d", run.GetRun())
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if callerRefusal == nil {
		d.createOrders(plan, o, refusal, runs, devices, results, orders)
	}

	deniedCount := 0
	firstDenied := 0
	for i, run := range runs {
		if orders[i] != nil {
			results[i] = orders[i].toResult(self)
			continue
		}

		res := proto.CloneOf(results[i])
		res.Job = o.ID.String()
		res.Version = o.GetVersion()
		res.Run = run.GetRun()
		res.Polled = devices[i]
		results[i] = res
		if res.GetState() == denied {
			if deniedCount == 0 {
				firstDenied = i
			}
			deniedCount++
		}
	}

	if deniedCount > 0 {
		res := results[firstDenied]
		o.Polled = res.GetPolled()
		note := auditNoteOf(o.Accepted, o.from)
		what := res.GetReason() + "; " + note.GetWhat()
		if deniedCount > 1 {
			what = fmt.Sprintf("%d devices, the first: %s", deniedCount, what)
		}
		r.writeAuditNote(Refused, &jobv1.LedgerRun{Result: res, Note: note}, r.now(), what)
	}
	return results, orders
}

// createOrders handles each run that has no result yet. It sets orders[i] to the run's existing or
// new order, or results[i] to the reason why it gets none. If the order set cannot be saved, it
// removes the new orders again. d.mu must be held.
func (d *orderDispatcher) createOrders(plan job.Plan, o offer, refusal *jobv1.Result, runs []*jobv1.PolledRun, devices []*jobv1.Polled, results []*jobv1.Result, orders []*order) {
	r := d.runner
	now := r.now()
	var set *orderSet
	if err := d.loadOrderSets(); err != nil {
		refusal = r.unrecordedResult(err)
	} else {
		set = d.openOrderSet(o, now)
	}

	gate := plan.Gate(o.Header)
	admitted := false
	var rules orderRules
	// replaced maps each new order to the device's previous order, which may be nil.
	replaced := map[*order]*order{}
	for i, run := range runs {
		if results[i] != nil {
			continue
		}

		var previous *order
		if set != nil {
			previous = set.orders[devices[i].GetDevice()]
		}
		switch {
		case o.Schedule.Recurs() && isFarAhead(run.GetRun(), now):
			results[i] = numberedTooEarly(now)
			continue
		case previous == nil: // the device's first run
		case previous.isOver() && run.GetRun() > previous.GetRun(): // its next run
		case previous.isOver() && run.GetRun() == previous.GetRun() && previous.GetWithdrawn(): // a withdrawn run that is handed out again
		case previous.isOver() && o.Schedule.Recurs() && isFarAhead(previous.GetRun(), now): // the clock was set back
		case run.GetRun() == previous.GetRun():
			orders[i] = previous
			continue
		case run.GetRun() < previous.GetRun():
			results[i] = newOutcome(skipped, "", "the device is past this run of the job")
			continue
		default:
			results[i] = newOutcome(skipped, "", "an earlier run on the device has not ended")
			continue
		}

		if err := gate(devices[i].GetDevice()); err != nil {
			results[i] = cmp.Or(refusal, refusalResult(err))
			continue
		}
		if refusal == nil && !admitted {
			var admittedSet *orderSet
			if admittedSet, refusal = d.admitOrderSet(set, o, now); refusal == nil {
				set = admittedSet
				admitted = true
				rules = d.currentRules(plan, admittedSet, now)
			}
		}
		results[i] = refusal
		if refusal != nil {
			continue
		}

		added := &order{set: set, BookOrder: &jobv1.BookOrder{Device: devices[i].GetDevice(), Name: devices[i].GetName(), Run: run.GetRun(), State: scheduled}}
		if o.GetTerms().GetTrigger() != nil {
			added.Alert = sanitiseWord(run.GetAlert())
		}
		if previous != nil {
			added.Triggered = append(added.Triggered, previous.GetTriggered()...)
			delete(set.unsaved, previous)
			if previous.GetRun() == run.GetRun() {
				delete(set.unreported, previous)
			}
		}

		orders[i] = added
		set.orders[added.GetDevice()] = added
		set.open[added] = true
		replaced[added] = previous
		added.markChanged()
		d.advanceOrder(added, rules, &pass{now: now})
	}

	if !admitted {
		return
	}
	set.nextCheck = now
	if o.GetVersion() > 1 { // a new version ends the orders of earlier versions
		d.requestRecheck()
	}
	trySignal(d.wake)

	err := set.save()
	for i, added := range orders {
		if previous, isNew := replaced[added]; isNew && err != nil {
			orders[i] = nil
			results[i] = r.unrecordedResult(err)
			added.finish(results[i], now)
			delete(set.unsaved, added)
			delete(set.unreported, added)
			set.session.unlisted = slices.DeleteFunc(set.session.unlisted, func(o *order) bool { return o == added })
			set.orders[added.GetDevice()] = previous
			if previous == nil {
				delete(set.orders, added.GetDevice())
			}
		}
	}
}

// withdrawOrders ends the orders with these IDs whose commands have not been sent.
func (d *orderDispatcher) withdrawOrders(ids map[job.ID]bool) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.loadOrderSets(); err != nil {
		return err
	}

	why := newOutcome(skipped, "", "the job was withdrawn from the device before the command went out")
	for _, set := range d.sets {
		for o := range set.open {
			if o.GetSent() || o.GetStop() != nil || !ids[set.job.ID.On(&jobv1.Polled{Device: o.GetDevice()})] {
				continue
			}

			wasScheduled := o.GetState() == scheduled
			o.Withdrawn = true
			d.stopOrder(o, why, d.runner.now())
			if wasScheduled { // the controller records the withdrawal itself
				o.Reported = true
				delete(set.unreported, o)
			}
		}
		err = cmp.Or(set.save(), err)
	}

	trySignal(d.wake)
	return err
}
