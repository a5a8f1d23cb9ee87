package runner

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/retry"
)

// An order is one run of a job on a sensor or a virtual machine, and an orderSet has the orders of
// one version of a job. A separate process, the poller program, sends each order's command to its
// device. An order goes from scheduled to running to a final state. Its field Sent means that the
// command may have gone out, Stop is the outcome with which it is being ended, and Said is the
// message that users see. A pass is one round of the dispatcher's loop.

const (
	// passGap is the minimum time between two passes over the order sets.
	passGap = 50 * time.Millisecond
	// reportGap is the minimum time between two reports to the controllers.
	reportGap = 500 * time.Millisecond
	// resultsPerEntry is how many results share an entry of the outbox. A result can have 1.3 kB,
	// and controllers drop an entry of more than 1 MiB.
	resultsPerEntry = 500
	// asleepAfter is how long a command may stay unsent before its order is reported as asleep.
	asleepAfter = 10 * time.Second
	// orderStopTimeout is how long the poller program may take to end an order. It is long, because
	// a resize first starts its virtual machine again.
	orderStopTimeout = 30 * time.Minute
	// orderSetLinger is how long an order set and its audit session stay open for the next ring of
	// the roll-out.
	orderSetLinger = 15 * time.Second
)

// orderDispatcher drives all orders (runs on sensors and virtual machines) to their end: it hands
// them to the poller program, and saves and reports their states. Its lock is taken before
// Runner.mu, and its disk writes do not delay the machine's own runs.
type orderDispatcher struct {
	runner       *Runner
	wake         chan struct{} // wakes run
	streamWanted chan struct{} // makes keepStreaming open the stream to the poller program
	toSend       chan struct{} // wakes the stream's sender
	// recheckAll makes the next pass evaluate every order.
	recheckAll atomic.Bool

	mu      sync.Mutex
	sets    map[string]*orderSet // by the file's name; nil until they have been read
	changed chan struct{}        // closed when the state of any order may have changed
	// inProgram has the orders that the poller program has, by ID. busy has them by the activity
	// that they block for other orders.
	inProgram map[uint64]*order
	busy      map[activity]*order
	freed     bool // an order has left busy since the last pass
	lastID    uint64
	// outgoing is the next message to the poller program. It is nil while there is no stream, and
	// streamFailure says why.
	outgoing      *agentlessv1.Orders
	streamFailure string
	closeStream   context.CancelFunc
	lastReport    time.Time
}

// activity is an action on a device. Only one order at a time may perform it.
type activity struct{ device, action string }

func (o *order) activity() activity {
	return activity{o.GetDevice(), o.set.job.Work.GetAction().GetName()}
}

func newOrderDispatcher(r *Runner) *orderDispatcher {
	return &orderDispatcher{
		runner: r, wake: make(chan struct{}, 1), streamWanted: make(chan struct{}, 1), toSend: make(chan struct{}, 1),
		changed: make(chan struct{}), inProgram: map[uint64]*order{}, busy: map[activity]*order{},
	}
}

// requestRecheck makes the next pass evaluate all orders. It does not block.
func (d *orderDispatcher) requestRecheck() {
	d.recheckAll.Store(true)
	trySignal(d.wake)
}

// loadOrderSets reads the order sets that have work left, unless they are loaded. d.mu must be
// held.
func (d *orderDispatcher) loadOrderSets() error {
	if d.sets != nil {
		return nil
	}

	// The ledger, this machine's record of jobs, lists the versions with work left as Books.
	r := d.runner
	versions := map[job.ID][]uint32{}
	r.mu.Lock()
	err := r.loadLedger()
	if err == nil {
		for _, e := range r.ledger.entries {
			if hasOrderSets := e.GetMany(); hasOrderSets {
				versions[e.jobID()] = slices.Clone(e.GetBooks())
			}
		}
		d.sets = map[string]*orderSet{}
	}
	r.mu.Unlock()

	for id, all := range versions {
		for _, version := range all {
			d.readOrderSet(id, version)
		}
	}
	return err
}

// run advances the orders until ctx ends. The next call, or a restarted node, continues them.
func (d *orderDispatcher) run(ctx context.Context) {
	var streaming sync.WaitGroup
	defer streaming.Wait()
	streaming.Go(func() { d.keepStreaming(ctx) })

	for ctx.Err() == nil {
		p := &pass{now: d.runner.now(), wait: maxSleep}
		d.sendReports(d.advanceOrderSets(p))

		var due <-chan time.Time
		if p.pending {
			due = time.After(p.wait)
		}
		select {
		case <-ctx.Done():
		case <-due:
		case <-d.wake:
		}
		retry.Pause(ctx, passGap-d.runner.now().Sub(p.now).Abs())
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, set := range d.sets {
		const endSession = true
		set.updateAudit(d.runner, &pass{now: d.runner.now()}, endSession)
		_ = set.save() // after an error, some states are reported again
	}
}

// advanceOrderSets evaluates the orders of the sets that are due, and returns the reports to send.
func (d *orderDispatcher) advanceOrderSets(p *pass) (reports []report) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loadOrderSets() != nil || len(d.sets) == 0 { // Runner.Run has already seen that error
		return nil
	}

	p.wakeWithin(maxSleep)
	var ready []*order
	plan := d.runner.cfg.Plan()
	recheckAll := d.recheckAll.Swap(false)
	freed := d.freed
	d.freed = false

	for _, set := range d.sets {
		wait := set.nextCheck.Sub(p.now)
		isDue := wait <= 0 || wait > maxSleep // a longer wait means that the clock was set back
		mayBeUnblocked := freed && set.blocked
		if recheckAll || mayBeUnblocked || isDue {
			rules := d.currentRules(plan, set, p.now)
			setPass := &pass{now: p.now, wait: maxSleep}
			set.blocked = false
			for o := range set.open {
				if d.advanceOrder(o, rules, setPass) {
					ready = append(ready, o)
				}
			}
			set.nextCheck = p.now.Add(setPass.wait)
		}

		p.wakeWithin(set.nextCheck.Sub(p.now))
		linger := set.lastActive.Add(orderSetLinger).Sub(p.now)
		set.updateAudit(d.runner, p, set.running == 0 && linger <= 0)
		if linger > 0 {
			p.wakeWithin(linger)
		}
	}

	d.dispatchOrders(ready)

	// Save each set, and then report its changes or, if it has been idle, close it.
	wait := reportGap - p.now.Sub(d.lastReport).Abs()
	for _, set := range d.sets {
		if err := set.save(); err != nil {
			d.runner.cfg.Log.Warn("orders of a job could not be written", "error", err)
		}
		switch {
		case len(set.unreported) > 0 && wait > 0:
			p.wakeWithin(wait)
		case len(set.unreported) > 0:
			reports = append(reports, d.takeReports(set)...)
			d.lastReport = p.now
		case len(set.open) == 0 && !set.stale && p.now.Sub(set.lastActive) >= orderSetLinger:
			d.closeOrderSet(set)
		}
	}

	if len(d.sets) > 0 {
		trySignal(d.streamWanted)
	} else if d.closeStream != nil {
		d.closeStream()
	}
	d.notifyWaiters()
	return reports
}

func (d *orderDispatcher) notifyWaiters() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// orderRules are the conditions that a job's terms, the ledger and the policy put on the orders of
// one set at one moment.
type orderRules struct {
	stopAll    *jobv1.Result // if set, ends every order
	stopUnsent *jobv1.Result // if set, ends the orders whose commands have not been sent
	// checkDevice returns an error if the job is not authorised on a device.
	checkDevice func(device string) error
	// opens is the time until which commands have to wait, or zero.
	opens   time.Time
	delay   time.Duration // before an attempt's command
	timeout time.Duration // of an attempt, including the delay
}

func (d *orderDispatcher) currentRules(plan job.Plan, set *orderSet, now time.Time) orderRules {
	r := d.runner
	j := set.job
	seconds, _ := strconv.Atoi(j.Work.GetAction().GetOptions()["delay"]) // validated by the action's Check
	rules := orderRules{checkDevice: plan.Gate(j.Header), delay: time.Duration(seconds) * time.Second, timeout: j.Timeout()}
	if j.GetTerms().GetSchedule() != nil {
		if start := j.Schedule.Start(0, localTime(j.Schedule, now)); start.After(now) {
			rules.opens = start
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	switch e := cmp.Or(r.ledger.entries[entryID(j.ID)], &entry{}); {
	case j.GetVersion() <= e.GetCancelled():
		rules.stopAll = cancelledResult()
	case set.lost || e.GetInDoubt():
		rules.stopUnsent = lostRecordResult()
	case j.GetVersion() < e.GetVersion():
		rules.stopUnsent = newOutcome(skipped, "", "replaced by version %d of the job", e.GetVersion())
	case j.Expired(now):
		rules.stopUnsent = expiredResult()
	}
	return rules
}

// stopReason returns why an order has to end, or nil if it may continue. A result in the state
// scheduled means that the order only has to wait for the job's window.
func (rules orderRules) stopReason(o *order, now time.Time) *jobv1.Result {
	switch {
	case rules.stopAll != nil:
		return rules.stopAll
	case rules.stopUnsent != nil && !o.GetSent():
		return rules.stopUnsent
	case o.GetState() == scheduled && !rules.opens.IsZero():
		// The order has not started, and waits for the job's window anyway.
		return nil
	}

	if err := rules.checkDevice(o.GetDevice()); err != nil {
		return refusalResult(err)
	}
	switch {
	case o.GetState() == scheduled:
		return nil
	case !rules.opens.IsZero() && !o.GetSent():
		// The window has closed before the command was sent, so the order waits for the next one.
		return &jobv1.Result{State: scheduled}
	case !now.Before(rules.deadline(o)):
		return newOutcome(failed, "a longer --timeout", job.TimedOut)
	}
	return nil
}

// deadline returns when an order's attempt times out. The order's Due is the end of the delay, and
// the timeout includes the delay.
func (rules orderRules) deadline(o *order) time.Time {
	return time.UnixMilli(o.GetDue()).Add(rules.timeout - rules.delay)
}

// advanceOrder stops, starts or updates an open order, and reports whether it can be handed to the
// poller program now.
func (d *orderDispatcher) advanceOrder(o *order, rules orderRules, p *pass) (ready bool) {
	if o.GetStop() == nil {
		if outcome := rules.stopReason(o, p.now); outcome != nil {
			d.stopOrder(o, outcome, p.now)
		}
	}
	// The poller program gets orderStopTimeout to end an order that it has (o.id != 0).
	if o.GetStop() != nil {
		if wait := o.stopSentAt.Add(orderStopTimeout).Sub(p.now); o.id != 0 && wait > 0 {
			p.wakeWithin(wait)
			return false
		}
		d.endAttempt(o, o.GetStop(), "", p.now)
	}

	if o.GetState() == scheduled {
		o.startIfDue(rules, p)
	}
	if o.GetState() != running {
		return false
	}

	p.wakeWithin(rules.deadline(o).Sub(p.now))
	if expires := o.set.job.GetExpires(); expires != 0 && !o.GetSent() {
		p.wakeWithin(time.UnixMilli(expires + 1).Sub(p.now))
	}

	// If the command stays unsent for asleepAfter, report the reason once.
	waited := p.now.Sub(time.UnixMilli(o.GetDue()))
	busyOrder := d.busy[o.activity()]
	isBlocked := busyOrder != nil && busyOrder != o
	switch {
	case waited < 0:
		// The delay before the command has not passed yet.
		p.wakeWithin(-waited)
		return false
	case o.GetSent() || o.GetAsleep(): // nothing to report
	case waited < asleepAfter:
		p.wakeWithin(asleepAfter - waited)
	default:
		o.Asleep = true
		o.Said = cmp.Or(d.streamFailure, "the command has not gone out yet, since the device sleeps or is out of reach")
		if isBlocked {
			o.Said = "the device is busy with job " + busyOrder.set.job.ID.Short()
		}
		o.markChanged()
	}

	// The order can be handed over if no order, including this one, performs its action on the
	// device, and the stream to the poller program is open.
	o.set.blocked = o.set.blocked || isBlocked
	return busyOrder == nil && d.outgoing != nil
}

// startIfDue starts the first attempt of a scheduled order, or resumes the attempt that was ended
// when the job's window closed.
func (o *order) startIfDue(rules orderRules, p *pass) {
	terms := o.set.job.GetTerms()
	mayStartLate := terms.GetSchedule().GetWindow() != "" || terms.GetSchedule().GetWhenOnline()
	switch t := terms.GetTrigger(); {
	case !rules.opens.IsZero():
		// The job's window is not open yet.
		p.wakeWithin(rules.opens.Sub(p.now))
		if o.GetDue() != rules.opens.UnixMilli() {
			o.Due = rules.opens.UnixMilli()
			o.markChanged()
		}
	case o.GetDue() != 0 && !mayStartLate && p.now.Sub(time.UnixMilli(o.GetDue())) > maxLateness:
		// The order's start was missed, and the job does not allow a late start.
		o.finish(missedResult(), p.now)
	case o.GetStarted() == 0 && !tryTrigger(t, &o.Triggered, p.now):
		// An alert has triggered the job too often on this device. If it has not, tryTrigger has
		// counted this start.
		o.finish(newOutcome(denied, "look into the alert with warren device", "the remediation has reached its limit of %d in %s on this device", t.GetLimit(), triggerPeriod(t)), p.now)
	default:
		o.State = running
		o.Said = ""
		o.Attempt = max(o.GetAttempt(), 1)
		o.Due = p.now.Add(rules.delay).UnixMilli()
		o.Started = cmp.Or(o.GetStarted(), p.now.UnixMilli())
		o.set.running++
		o.set.session.unlisted = append(o.set.session.unlisted, o)
		o.markChanged()
	}
}

// stopOrder ends an order or, if the poller program has it, asks the program to end it.
func (d *orderDispatcher) stopOrder(o *order, outcome *jobv1.Result, now time.Time) {
	// An order has an ID only while the poller program has it.
	if o.id == 0 {
		d.endAttempt(o, outcome, "", now)
		return
	}
	o.Stop = outcome
	o.stopSentAt = now
	o.set.unsaved[o] = true
	o.set.nextCheck = time.Time{}
	d.outgoing.Stop = append(d.outgoing.Stop, o.id)
	trySignal(d.toSend)
}

// endAttempt ends an order's attempt, and then reschedules, retries or finishes the order. message
// is the poller program's last message about it.
func (d *orderDispatcher) endAttempt(o *order, end *jobv1.Result, message string, now time.Time) {
	d.releaseOrder(o)

	switch {
	case message != "" && message != context.Canceled.Error(): // the program's message explains the end
	case o.GetSent():
		message = "the command has gone out, and its outcome is not known"
	case o.GetState() == running:
		message = d.streamFailure
	}
	reason := cmp.Or(end.GetReason(), message)
	if end.GetReason() != "" && message != "" {
		reason += ": " + message
	}

	terms := o.set.job.GetTerms()
	retryAt := now.Add(time.Duration(terms.GetRetrySeconds()) * time.Second)
	hasRetryLeft := o.GetAttempt() <= terms.GetRetries() && !o.set.job.Expired(retryAt)
	switch {
	case end.GetState() == scheduled:
		o.State = scheduled
		o.Said = "the window has closed before the command went out"
		o.set.running--
	case end.GetState() == failed && !o.GetSent() && hasRetryLeft:
		o.Attempt = o.GetAttempt() + 1
		o.Due = retryAt.UnixMilli()
		o.Said = reason + "; it will be retried"
	default:
		o.finish(&jobv1.Result{State: end.GetState(), Reason: reason, Hint: end.GetHint()}, now)
		return
	}

	o.Stop = nil
	o.Asleep = false
	o.set.nextCheck = time.Time{}
	o.markChanged()
}

// report is an entry for the outbox, with the orders whose results it contains.
type report struct {
	results *jobv1.Results
	orders  []*order
}

// takeReports returns the set's unreported results, and clears that list.
func (d *orderDispatcher) takeReports(set *orderSet) (reports []report) {
	self := d.runner.cfg.Key.ID()
	for orders := range slices.Chunk(slices.Collect(maps.Keys(set.unreported)), resultsPerEntry) {
		results := &jobv1.Results{}
		if set.job.GetDirect() {
			results.Manifest = set.assignment.GetManifest()
			results.Summary = job.Summary(set.job.Work)
		}
		for _, o := range orders {
			results.Results = append(results.Results, o.toResult(self))
		}
		reports = append(reports, report{results, orders})
	}

	set.unreported = map[*order]bool{}
	return reports
}

// sendReports puts reports into the outbox. After a crash, some may be sent again.
func (d *orderDispatcher) sendReports(reports []report) {
	for _, r := range reports {
		data, err := proto.Marshal(r.results)
		if err == nil {
			err = d.runner.cfg.Outbox.Put(fleet.PolledResults, data)
		}
		if err != nil {
			d.runner.cfg.Log.Warn("results were not queued", "job", r.results.GetResults()[0].GetJob(), "error", err)
		}

		// An order that has changed or been replaced meanwhile does not count as reported.
		d.mu.Lock()
		for _, o := range r.orders {
			if set := o.set; !set.unreported[o] && set.orders[o.GetDevice()] == o {
				o.Reported = true
				set.unsaved[o] = true
			}
		}
		d.mu.Unlock()
		trySignal(d.wake)
	}
}
