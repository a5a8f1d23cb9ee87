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

// This file accepts jobs for device sets: the sensors or virtual machines behind one broker or
// cloud account. They have no agent, so this machine, their poller, sends them the job's command. A
// signed job arrives as an offer, with one requested run for each device. An accepted run becomes
// an order, which is saved to disk in the orderSet of that version of the job. A refusal is not an
// error, but a Result that says why a run does not start. The plan is the current membership and
// policy, against which the job is checked.

// SubmitMany implements RunnerService. It accepts runs of one job for many devices without an
// agent, and returns the state of each run, without its output.
func (r *Runner) SubmitMany(ctx context.Context, req *jobv1.SubmitManyRequest) (*jobv1.Results, error) {
	plan := r.cfg.Plan()
	sender, err := r.authenticateCaller(ctx, plan)
	if err != nil {
		return nil, err
	}
	if len(req.GetRuns()) > job.MaxRuns {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "upgrade the controllers", "a call may hand over at most %d runs", job.MaxRuns)
	}

	// Collect the runs on device sets. A run on any other device, such as a server, is submitted by
	// itself.
	response := &jobv1.Results{Results: make([]*jobv1.Result, len(req.GetRuns()))}
	var setRuns []*jobv1.PolledRun
	var resultIndexes []int
	for i, run := range req.GetRuns() {
		encodedDevice := run.GetSealed() // not encrypted, despite the field's name
		if job.ClaimsDeviceSet(encodedDevice) {
			setRuns = append(setRuns, run)
			resultIndexes = append(resultIndexes, i)
			continue
		}

		assignment := &jobv1.Assignment{Manifest: req.GetManifest(), Work: req.GetWork(), Index: run.GetIndex(), Sealed: encodedDevice, Proof: run.GetProof()}
		keepResult := func(u *jobv1.RunUpdate) error {
			response.Results[i] = u.GetResult()
			return nil
		}
		if err := r.submitRun(ctx, &jobv1.SubmitRequest{Assignment: assignment, Run: run.GetRun(), Alert: run.GetAlert()}, keepResult); err != nil {
			return nil, err
		}
	}

	if len(setRuns) > 0 {
		offered, refusal := r.checkOfferForDeviceSets(plan, sender, &jobv1.Assignment{Manifest: req.GetManifest(), Work: req.GetWork()})
		results, _ := r.orders.acceptRuns(plan, offered, refusal, setRuns)
		for i, res := range results {
			res.Stdout = nil
			response.Results[resultIndexes[i]] = res
		}
	}
	return response, nil
}

// checkOfferForDeviceSets makes the checks that are the same for all devices: the job is validly
// signed, and this machine knows its action and its time zone. Even with a refusal, the offer has
// as much of the job as could be decoded.
func (r *Runner) checkOfferForDeviceSets(plan job.Plan, sender identity.NodeID, a *jobv1.Assignment) (offered offer, refusal *jobv1.Result) {
	hash := sha256.Sum256(a.GetManifest().GetPayload())
	offered = offer{req: &jobv1.SubmitRequest{Assignment: a}, from: sender, hash: hash[:]}

	var err error
	if offered.Accepted, err = plan.AcceptForDeviceSets(a); err != nil {
		return offered, refusalResult(err)
	}
	if _, err := findAction(r.cfg.Actions(), offered.Work.GetAction()); err != nil {
		return offered, newOutcome(failed, "upgrade warren on "+r.cfg.Name(), "%v", err)
	}
	if _, err := offered.Schedule.Zone(time.UTC); err != nil {
		return offered, r.notStartedResult(err)
	}
	return offered, nil
}

// submitRun accepts a single run on a device of a device set, and sends its state. If req asks to
// follow the run, it also sends every change of that state until the run is over.
func (d *orderDispatcher) submitRun(ctx context.Context, plan job.Plan, sender identity.NodeID, req *jobv1.SubmitRequest, send func(*jobv1.RunUpdate) error) error {
	r := d.runner
	bundle := job.Bundle([]*jobv1.SubmitRequest{req})
	offered, refusal := r.checkOfferForDeviceSets(plan, sender, &jobv1.Assignment{Manifest: bundle.GetManifest(), Work: bundle.GetWork()})

	// Output is sent only to the job's author, who asks for it with a signature (the follow proof).
	// A refused job gets no output, so its proof does not matter.
	withOutput := refusal == nil && len(req.GetFollowProof()) > 0
	if err := r.checkFollowProof(offered, req); withOutput && err != nil {
		return err
	}

	results, orders := d.acceptRuns(plan, offered, refusal, bundle.GetRuns())
	if orders[0] == nil {
		return send(&jobv1.RunUpdate{Result: results[0]})
	}

	var lastSent *jobv1.Result
	for {
		d.mu.Lock()
		res := orders[0].toResult(r.cfg.Key.ID())
		changed := d.changed
		d.mu.Unlock()

		// An order has output only once it is done. The stream must begin with a state, and the
		// final state must follow the output, so "running" is sent first if nothing was sent yet.
		var updates []*jobv1.RunUpdate
		if offset := req.GetStdoutOffset(); withOutput && offset < res.GetStdoutSize() {
			if lastSent == nil {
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

// acceptRuns returns the result and the order of each run; the order is nil if the run was not
// accepted. refusal, if not nil, applies to the whole offer, but a run that was accepted earlier is
// still reported in its current state.
func (d *orderDispatcher) acceptRuns(plan job.Plan, offered offer, refusal *jobv1.Result, runs []*jobv1.PolledRun) ([]*jobv1.Result, []*order) {
	r := d.runner
	self := r.cfg.Key.ID()
	results := make([]*jobv1.Result, len(runs))
	orders := make([]*order, len(runs))
	devices := make([]*jobv1.Polled, len(runs))

	// Refuse the runs with a wrong sender, poller or run number. Other results stay nil for now.
	const isAgentless = true
	callerRefusal := r.callerRefusal(plan, offered, isAgentless)
	hasValidManifest := offered.ID != (job.ID{})
	for i, run := range runs {
		if hasValidManifest {
			devices[i] = offered.Device(run)
		}
		validNumber := offer{Accepted: offered.Accepted, req: &jobv1.SubmitRequest{Run: run.GetRun()}}.hasValidRunNumber(time.UTC)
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
		d.createOrders(plan, offered, refusal, runs, devices, results, orders)
	}

	// Complete the results. Several runs may share one refusal, so each gets a copy.
	deniedCount := 0
	firstDenied := 0
	for i, run := range runs {
		if orders[i] != nil {
			results[i] = orders[i].toResult(self)
			continue
		}

		res := proto.CloneOf(results[i])
		res.Job = offered.ID.String()
		res.Version = offered.GetVersion()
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

	// All denied runs together make one entry in the audit log.
	if deniedCount > 0 {
		res := results[firstDenied]
		offered.Polled = res.GetPolled()
		note := auditNoteOf(offered.Accepted, offered.from)
		what := res.GetReason() + "; " + note.GetWhat()
		if deniedCount > 1 {
			what = fmt.Sprintf("%d devices, the first: %s", deniedCount, what)
		}
		r.writeAuditNote(Refused, &jobv1.LedgerRun{Result: res, Note: note}, r.now(), what)
	}
	return results, orders
}

// createOrders handles each run that has no result yet; the four slices are parallel. It sets
// orders[i] to the run's existing or new order, or results[i] to the reason why it gets none. d.mu
// must be held.
func (d *orderDispatcher) createOrders(plan job.Plan, offered offer, refusal *jobv1.Result, runs []*jobv1.PolledRun, devices []*jobv1.Polled, results []*jobv1.Result, orders []*order) {
	r := d.runner
	now := r.now()
	var set *orderSet // nil while this version of the job is new to the machine
	if err := d.loadOrderSets(); err != nil {
		refusal = r.unrecordedResult(err)
	} else {
		set = d.openOrderSet(offered, now)
	}

	authoriseDevice := plan.Gate(offered.Header)
	admitted := false
	var rules orderRules
	// replaced maps each new order to the device's previous order, which may be nil.
	replaced := map[*order]*order{}
	for i, run := range runs {
		if results[i] != nil {
			continue
		}

		// A device has one order at a time, and a run that is submitted again gets the same order.
		// The run number of a recurring job is a time, so a wrong clock can make it too high.
		var previous *order
		if set != nil {
			previous = set.orders[devices[i].GetDevice()]
		}
		if offered.Schedule.Recurs() && isFarAhead(run.GetRun(), now) {
			results[i] = numberedTooEarly(now)
			continue
		}
		if previous != nil && !previous.canBeReplacedBy(run, offered.Schedule, now) {
			switch {
			case run.GetRun() == previous.GetRun():
				orders[i] = previous
			case run.GetRun() < previous.GetRun():
				results[i] = newOutcome(skipped, "", "the device is past this run of the job")
			default:
				results[i] = newOutcome(skipped, "", "an earlier run on the device has not ended")
			}
			continue
		}

		if err := authoriseDevice(devices[i].GetDevice()); err != nil {
			results[i] = cmp.Or(refusal, refusalResult(err))
			continue
		}

		// The job is admitted (checked against cancellations and limits, and recorded) only once,
		// for the first device that needs an order. A refusal then applies to the rest as well.
		if refusal == nil && !admitted {
			var admittedSet *orderSet
			if admittedSet, refusal = d.admitOrderSet(set, offered, now); refusal == nil {
				set = admittedSet
				admitted = true
				rules = d.currentRules(plan, admittedSet, now)
			}
		}
		results[i] = refusal
		if refusal != nil {
			continue
		}

		added := set.addOrder(offered, run, devices[i], previous)
		orders[i] = added
		replaced[added] = previous
		d.advanceOrder(added, rules, &pass{now: now}) // starts it, if it is due
	}

	if !admitted {
		return
	}

	// Wake the dispatcher's loop, which carries the orders out.
	set.nextCheck = now
	if offered.GetVersion() > 1 { // a new version ends the orders of earlier versions
		d.requestRecheck()
	}
	trySignal(d.wake)

	// An order may run only once it is on disk, so the new orders fail if they cannot be saved.
	err := set.save()
	for i, added := range orders {
		if previous, isNew := replaced[added]; isNew && err != nil {
			orders[i] = nil
			results[i] = r.unrecordedResult(err)
			added.finish(results[i], now)
			set.removeOrder(added, previous)
		}
	}
}

// canBeReplacedBy reports whether run may take the place of o, the device's latest order.
func (o *order) canBeReplacedBy(run *jobv1.PolledRun, schedule job.Schedule, now time.Time) bool {
	if !o.isOver() {
		return false
	}

	isLaterRun := run.GetRun() > o.GetRun()
	repeatsWithdrawnRun := run.GetRun() == o.GetRun() && o.GetWithdrawn()
	clockWasSetBack := schedule.Recurs() && isFarAhead(o.GetRun(), now)
	return isLaterRun || repeatsWithdrawnRun || clockWasSetBack
}

// addOrder creates a scheduled order in place of the device's previous order, if it has one.
func (set *orderSet) addOrder(offered offer, run *jobv1.PolledRun, device *jobv1.Polled, previous *order) *order {
	added := &order{set: set, BookOrder: &jobv1.BookOrder{Device: device.GetDevice(), Name: device.GetName(), Run: run.GetRun(), State: scheduled}}
	if isStartedByAlert := offered.GetTerms().GetTrigger() != nil; isStartedByAlert {
		added.Alert = sanitiseWord(run.GetAlert())
	}
	if previous != nil {
		// The times at which alerts have started the job still count towards its rate limit.
		added.Triggered = append(added.Triggered, previous.GetTriggered()...)
		delete(set.unsaved, previous)
		if previous.GetRun() == run.GetRun() { // the new order reports this run's state
			delete(set.unreported, previous)
		}
	}

	set.orders[added.GetDevice()] = added
	set.open[added] = true
	added.markChanged()
	return added
}

// removeOrder forgets a new order that has failed, so that it is not saved, reported or
// audited. It restores the device's previous order, which may be nil.
func (set *orderSet) removeOrder(added, previous *order) {
	delete(set.unsaved, added)
	delete(set.unreported, added)
	set.session.unlisted = slices.DeleteFunc(set.session.unlisted, func(o *order) bool { return o == added })
	set.orders[added.GetDevice()] = previous
	if previous == nil {
		delete(set.orders, added.GetDevice())
	}
}

// withdrawOrders ends the orders that a controller takes back, unless their commands have been
// sent. Each of ids names one job on one device, as derived by job.ID.On.
func (d *orderDispatcher) withdrawOrders(ids map[job.ID]bool) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.loadOrderSets(); err != nil {
		return err
	}

	outcome := newOutcome(skipped, "", "the job was withdrawn from the device before the command went out")
	for _, set := range d.sets {
		for o := range set.open {
			isSentOrStopping := o.GetSent() || o.GetStop() != nil
			if isSentOrStopping || !ids[set.job.ID.On(&jobv1.Polled{Device: o.GetDevice()})] {
				continue
			}

			wasScheduled := o.GetState() == scheduled
			o.Withdrawn = true
			d.stopOrder(o, outcome, d.runner.now())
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
