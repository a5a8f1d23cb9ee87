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

const (
	// passGap is the least time between two looks at the books, and reportGap between
	// two reports.
	passGap, reportGap = 50 * time.Millisecond, 500 * time.Millisecond
	// resultsAtOnce is how many share an entry of the outbox. One can have 1.3 kB, and
	// controllers drop an entry of more than 1 MiB.
	resultsAtOnce = 500
	// asleepAfter is how long a command may not go out before that is reported.
	asleepAfter = 10 * time.Second
	// lastWords is how long the program has to end an order. A resize first has its machine
	// running again.
	lastWords = 30 * time.Minute
	// bookLinger is how long a book and its audit session stay open for the next ring.
	bookLinger = 15 * time.Second
)

// desk sees the orders of all books through. Its lock comes before Runner.mu, and its disk
// writes hold up none of the machine's own runs.
type desk struct {
	runner *Runner
	// wake is for its loop, wanted has the stream opened, and toSend is for the stream.
	wake, wanted, toSend chan struct{}
	// all has the next pass look at every order.
	all atomic.Bool

	mu      sync.Mutex
	books   map[string]*book // by the file's name; nil until they have been read
	changed chan struct{}    // closed when the state of any order may have changed
	// given are the orders that the program has, and busy says what they keep others from.
	given  map[uint64]*order
	busy   map[activity]*order
	freed  bool // busy has lost one since the last pass
	lastID uint64
	// out is what the program is told next; nil while there is no stream, and failure says why.
	out      *agentlessv1.Orders
	failure  string
	hangUp   context.CancelFunc
	reported time.Time
}

// activity is what a device does for one job at a time.
type activity struct{ device, action string }

func (o *order) activity() activity {
	return activity{o.GetDevice(), o.book.job.Work.GetAction().GetName()}
}

func newDesk(r *Runner) *desk {
	return &desk{
		runner: r, wake: make(chan struct{}, 1), wanted: make(chan struct{}, 1), toSend: make(chan struct{}, 1),
		changed: make(chan struct{}), given: map[uint64]*order{}, busy: map[activity]*order{},
	}
}

// recheck has all orders looked at. It does not block.
func (d *desk) recheck() {
	d.all.Store(true)
	poke(d.wake)
}

// load reads the books that have something left to do, once. d.mu is held.
func (d *desk) load() error {
	if d.books != nil {
		return nil
	}
	r := d.runner
	versions := map[job.ID][]uint32{}
	r.mu.Lock()
	err := r.load()
	if err == nil {
		for _, e := range r.ledger.entries {
			if e.GetMany() {
				versions[e.job()] = slices.Clone(e.GetBooks())
			}
		}
		d.books = map[string]*book{}
	}
	r.mu.Unlock()
	for id, all := range versions {
		for _, version := range all {
			d.readBook(id, version)
		}
	}
	return err
}

// run returns when ctx ends. The orders then go on with the next call or the next node.
func (d *desk) run(ctx context.Context) {
	var streaming sync.WaitGroup
	defer streaming.Wait()
	streaming.Go(func() { d.keepStreaming(ctx) })
	for ctx.Err() == nil {
		p := &pass{now: d.runner.now(), wait: lookAgain}
		d.report(d.advance(p))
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
	for _, b := range d.books {
		b.audit(d.runner, &pass{now: d.runner.now()}, true)
		_ = b.save() // else some states are reported again
	}
}

// advance looks at the orders of the books that are due, and gives what is to be reported.
func (d *desk) advance(p *pass) (reports []report) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.load() != nil || len(d.books) == 0 { // Run has seen that error
		return nil
	}
	p.again(lookAgain)
	var ready []*order
	plan := d.runner.cfg.Plan()
	all := d.all.Swap(false)
	freed := d.freed
	d.freed = false
	for _, b := range d.books {
		if wait := b.lookAt.Sub(p.now); all || freed && b.blocked || wait <= 0 || wait > lookAgain {
			v := d.verdict(plan, b, p.now)
			own := &pass{now: p.now, wait: lookAgain}
			b.blocked = false
			for o := range b.open {
				if d.look(o, v, own) {
					ready = append(ready, o)
				}
			}
			b.lookAt = p.now.Add(own.wait)
		}
		p.again(b.lookAt.Sub(p.now))
		linger := b.active.Add(bookLinger).Sub(p.now)
		b.audit(d.runner, p, b.running == 0 && linger <= 0)
		if linger > 0 {
			p.again(linger)
		}
	}
	d.give(ready)
	wait := reportGap - p.now.Sub(d.reported).Abs()
	for _, b := range d.books {
		if err := b.save(); err != nil {
			d.runner.cfg.Log.Warn("orders of a job could not be written", "error", err)
		}
		switch {
		case len(b.unreported) > 0 && wait > 0:
			p.again(wait)
		case len(b.unreported) > 0:
			reports = append(reports, d.reportsOf(b)...)
			d.reported = p.now
		case len(b.open) == 0 && !b.stale && p.now.Sub(b.active) >= bookLinger:
			d.closeBook(b)
		}
	}
	if len(d.books) > 0 {
		poke(d.wanted)
	} else if d.hangUp != nil {
		d.hangUp()
	}
	d.announce()
	return reports
}

func (d *desk) announce() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// verdict is what a job's terms, the ledger and the plan say of a book's orders at one moment.
type verdict struct {
	// all ends every order, and unsent those whose commands have not gone out.
	all, unsent *jobv1.Result
	gate        func(device string) error
	// opens is zero unless commands have to wait until then.
	opens time.Time
	// delay comes before an attempt's command, and is part of its timeout.
	delay, timeout time.Duration
}

func (d *desk) verdict(plan job.Plan, b *book, now time.Time) verdict {
	r := d.runner
	j := b.job
	seconds, _ := strconv.Atoi(j.Work.GetAction().GetOptions()["delay"]) // the action's Check has seen it
	v := verdict{gate: plan.Gate(j.Header), delay: time.Duration(seconds) * time.Second, timeout: j.Timeout()}
	if j.GetTerms().GetSchedule() != nil {
		if start := j.Schedule.Start(0, localTime(j.Schedule, now)); start.After(now) {
			v.opens = start
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch e := cmp.Or(r.ledger.entries[entryID(j.ID)], &entry{}); {
	case j.GetVersion() <= e.GetCancelled():
		v.all = wasCancelled()
	case b.lost || e.GetInDoubt():
		v.unsent = lostRecord()
	case j.GetVersion() < e.GetVersion():
		v.unsent = outcome(skipped, "", "replaced by version %d of the job", e.GetVersion())
	case j.Expired(now):
		v.unsent = expired()
	}
	return v
}

// of is why an order has to end; nil if it goes on. With the state scheduled, it only has to
// wait for the window.
func (v verdict) of(o *order, now time.Time) *jobv1.Result {
	switch {
	case v.all != nil:
		return v.all
	case v.unsent != nil && !o.GetSent():
		return v.unsent
	case o.GetState() == scheduled && !v.opens.IsZero():
		return nil
	}
	if err := v.gate(o.GetDevice()); err != nil {
		return refused(err)
	}
	switch {
	case o.GetState() == scheduled:
	case !v.opens.IsZero() && !o.GetSent():
		return &jobv1.Result{State: scheduled}
	case !now.Before(v.deadline(o)):
		return outcome(failed, "a longer --timeout", job.TimedOut)
	}
	return nil
}

func (v verdict) deadline(o *order) time.Time {
	return time.UnixMilli(o.GetDue()).Add(v.timeout - v.delay)
}

// look moves an open order on, and tells whether the program can have it now.
func (d *desk) look(o *order, v verdict, p *pass) (ready bool) {
	if o.GetStop() == nil {
		if why := v.of(o, p.now); why != nil {
			d.stop(o, why, p.now)
		}
	}
	if o.GetStop() != nil {
		if wait := o.stopped.Add(lastWords).Sub(p.now); o.id != 0 && wait > 0 {
			p.again(wait)
			return false
		}
		d.conclude(o, o.GetStop(), "", p.now)
	}
	if o.GetState() == scheduled {
		o.begin(v, p)
	}
	if o.GetState() != running {
		return false
	}
	p.again(v.deadline(o).Sub(p.now))
	if expires := o.book.job.GetExpires(); expires != 0 && !o.GetSent() {
		p.again(time.UnixMilli(expires + 1).Sub(p.now))
	}
	waited := p.now.Sub(time.UnixMilli(o.GetDue()))
	other := d.busy[o.activity()]
	switch {
	case waited < 0:
		p.again(-waited)
		return false
	case o.GetSent() || o.GetAsleep():
	case waited < asleepAfter:
		p.again(asleepAfter - waited)
	default:
		o.Asleep, o.Said = true, cmp.Or(d.failure, "the command has not gone out yet, since the device sleeps or is out of reach")
		if other != nil && other != o {
			o.Said = "the device is busy with job " + other.book.job.ID.Short()
		}
		o.changed()
	}
	o.book.blocked = o.book.blocked || other != nil && other != o
	return other == nil && d.out != nil
}

// begin starts the first attempt of a scheduled order when that is due, or the one that a
// closing window has ended.
func (o *order) begin(v verdict, p *pass) {
	terms := o.book.job.GetTerms()
	waits := terms.GetSchedule().GetWindow() != "" || terms.GetSchedule().GetWhenOnline()
	switch t := terms.GetTrigger(); {
	case !v.opens.IsZero():
		p.again(v.opens.Sub(p.now))
		if o.GetDue() != v.opens.UnixMilli() {
			o.Due = v.opens.UnixMilli()
			o.changed()
		}
	case o.GetDue() != 0 && !waits && p.now.Sub(time.UnixMilli(o.GetDue())) > lateness:
		o.finish(missed(), p.now)
	case o.GetStarted() == 0 && !trigger(t, &o.Triggered, p.now):
		o.finish(outcome(denied, "look into the alert with warren device", "the remediation has reached its limit of %d in %s on this device", t.GetLimit(), period(t)), p.now)
	default:
		o.State = running
		o.Said = ""
		o.Attempt = max(o.GetAttempt(), 1)
		o.Due = p.now.Add(v.delay).UnixMilli()
		o.Started = cmp.Or(o.GetStarted(), p.now.UnixMilli())
		o.book.running++
		o.book.session.names = append(o.book.session.names, o)
		o.changed()
	}
}

// stop ends an order, or has the program do so.
func (d *desk) stop(o *order, why *jobv1.Result, now time.Time) {
	if o.id == 0 {
		d.conclude(o, why, "", now)
		return
	}
	o.Stop = why
	o.stopped = now
	o.book.unsaved[o] = true
	o.book.lookAt = time.Time{}
	d.out.Stop = append(d.out.Stop, o.id)
	poke(d.toSend)
}

// conclude ends an order's attempt. said is the last that its kind has said.
func (d *desk) conclude(o *order, end *jobv1.Result, said string, now time.Time) {
	d.release(o)
	switch {
	case said != "" && said != context.Canceled.Error():
	case o.GetSent():
		said = "the command has gone out, and its outcome is not known"
	case o.GetState() == running:
		said = d.failure
	}
	reason := cmp.Or(end.GetReason(), said)
	if end.GetReason() != "" && said != "" {
		reason += ": " + said
	}
	terms := o.book.job.GetTerms()
	again := now.Add(time.Duration(terms.GetRetrySeconds()) * time.Second)
	switch {
	case end.GetState() == scheduled:
		o.State = scheduled
		o.Said = "the window has closed before the command went out"
		o.book.running--
	case end.GetState() == failed && !o.GetSent() && o.GetAttempt() <= terms.GetRetries() && !o.book.job.Expired(again):
		o.Attempt = o.GetAttempt() + 1
		o.Due = again.UnixMilli()
		o.Said = reason + "; it will be retried"
	default:
		o.finish(&jobv1.Result{State: end.GetState(), Reason: reason, Hint: end.GetHint()}, now)
		return
	}
	o.Stop = nil
	o.Asleep = false
	o.book.lookAt = time.Time{}
	o.changed()
}

// report is an entry of the outbox, and the orders that it tells of.
type report struct {
	results *jobv1.Results
	orders  []*order
}

func (d *desk) reportsOf(b *book) (reports []report) {
	self := d.runner.cfg.Key.ID()
	for orders := range slices.Chunk(slices.Collect(maps.Keys(b.unreported)), resultsAtOnce) {
		results := &jobv1.Results{}
		if b.job.GetDirect() {
			results.Manifest, results.Summary = b.assignment.GetManifest(), job.Summary(b.job.Work)
		}
		for _, o := range orders {
			results.Results = append(results.Results, o.result(self))
		}
		reports = append(reports, report{results, orders})
	}
	b.unreported = map[*order]bool{}
	return reports
}

// report puts states into the outbox. A crash may repeat some.
func (d *desk) report(reports []report) {
	for _, r := range reports {
		data, err := proto.Marshal(r.results)
		if err == nil {
			err = d.runner.cfg.Outbox.Put(fleet.PolledResults, data)
		}
		if err != nil {
			d.runner.cfg.Log.Warn("results were not queued", "job", r.results.GetResults()[0].GetJob(), "error", err)
		}
		d.mu.Lock()
		for _, o := range r.orders {
			if b := o.book; !b.unreported[o] && b.orders[o.GetDevice()] == o {
				o.Reported = true
				b.unsaved[o] = true
			}
		}
		d.mu.Unlock()
		poke(d.wake)
	}
}
