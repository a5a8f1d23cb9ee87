package runner

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/retry"
)

// keepStreaming has a stream to the poller program while there are books.
func (d *desk) keepStreaming(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wanted:
		}
		streaming, hangUp := context.WithCancel(ctx)
		d.mu.Lock()
		d.hangUp = hangUp
		if len(d.books) == 0 {
			hangUp()
		}
		d.mu.Unlock()
		err := streaming.Err()
		if err == nil {
			err = d.runner.cfg.Carry(streaming, func(program job.Program) error { return d.drive(streaming, program) })
		}
		d.mu.Lock()
		for _, o := range d.given {
			d.release(o)
		}
		broken := err != nil && streaming.Err() == nil
		d.out = nil
		if broken {
			d.failure = "the poller program takes no orders: " + strings.ToValidUTF8(err.Error(), "?")
		}
		d.mu.Unlock()
		hangUp()
		if broken {
			retry.Pause(ctx, time.Second)
		}
		d.recheck()
	}
}

// drive returns when the stream breaks.
func (d *desk) drive(ctx context.Context, program job.Program) error {
	d.mu.Lock()
	d.out = &agentlessv1.Orders{}
	d.failure = ""
	d.mu.Unlock()
	d.recheck()
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	defer sending.Wait()
	defer cancel()
	sending.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-d.toSend:
			}
			d.mu.Lock()
			out := d.out
			d.out = &agentlessv1.Orders{}
			d.mu.Unlock()
			if program.Send(out) != nil { // Receive says why
				return
			}
		}
	})
	for {
		steps, err := program.Receive()
		if err != nil {
			return err
		}
		d.note(steps.GetSteps())
	}
}

// give hands orders to the program. Of two for one activity, that which has sent its command
// goes first, and else the older.
func (d *desk) give(ready []*order) {
	rank := func(o *order) int64 {
		if o.GetSent() {
			return 0
		}
		return o.book.job.GetCreated()
	}
	slices.SortFunc(ready, func(a, b *order) int { return cmp.Compare(rank(a), rank(b)) })
	groups := map[*book]*agentlessv1.OrderGroup{}
	for _, o := range ready {
		if d.busy[o.activity()] != nil {
			o.book.blocked = true
			continue
		}
		group := groups[o.book]
		if group == nil {
			w := o.book.job.Work
			args, err := o.book.job.PolledArgs(d.runner.cfg.Key)
			if err != nil {
				d.conclude(o, outcome(denied, "warren sensors set, with the password", "%s", err), "", d.runner.now())
				continue
			}
			group = &agentlessv1.OrderGroup{Action: job.PolledAction(w), Args: args, Options: w.GetAction().GetOptions()}
			groups[o.book] = group
			d.out.Start = append(d.out.Start, group)
			poke(d.toSend)
		}
		d.lastID++
		o.id = d.lastID
		d.given[d.lastID] = o
		d.busy[o.activity()] = o
		group.Orders = append(group.Orders, &agentlessv1.Order{Id: o.id, Device: o.GetDevice(), Name: o.GetName(), Sent: o.GetSent()})
	}
}

// release notes that the program no longer has an order.
func (d *desk) release(o *order) {
	if o.id != 0 {
		delete(d.given, o.id)
		delete(d.busy, o.activity())
		o.id = 0
		d.freed = true
	}
}

// note writes steps to the disk, and then tells the program which commands may go out.
func (d *desk) note(steps []*agentlessv1.Step) {
	d.mu.Lock()
	defer d.mu.Unlock()
	plan := d.runner.cfg.Plan()
	now := d.runner.now()
	verdicts := map[*book]verdict{}
	sending := map[*book][]*order{}
	for _, step := range steps {
		o := d.given[step.GetId()]
		if o == nil {
			d.out.Refused = append(d.out.Refused, step.GetId())
			continue
		}
		b := o.book
		if _, judged := verdicts[b]; !judged {
			verdicts[b] = d.verdict(plan, b, now)
		}
		b.unsaved[o] = true
		switch {
		case step.GetEnd() != agentlessv1.OrderEnd_ORDER_END_UNSPECIFIED:
			o.Sent = step.GetSent()
			d.ended(o, step, now)
			continue
		case !step.GetSent():
			o.Sent = false
			b.lookAt = time.Time{}
			continue
		}
		if why := verdicts[b].of(o, now); why != nil && o.GetStop() == nil {
			d.stop(o, why, now)
		}
		if o.GetStop() != nil {
			d.out.Refused = append(d.out.Refused, o.id)
			continue
		}
		o.Sent = true
		o.Firmware = cmp.Or(o.GetFirmware(), step.GetFirmware())
		sending[b] = append(sending[b], o)
		if o.GetAsleep() {
			o.Asleep = false
			o.Said = ""
			o.changed()
		}
	}
	for b := range verdicts {
		err := b.save()
		for _, o := range sending[b] {
			if err != nil && o.id != 0 {
				d.out.Refused = append(d.out.Refused, o.id)
				d.stop(o, d.runner.unrecorded(err), now)
			}
		}
	}
	d.out.Noted = true
	poke(d.toSend)
	poke(d.wake)
	d.announce()
}

// ended takes an order's last step. Success counts even where the order was told to end.
func (d *desk) ended(o *order, step *agentlessv1.Step, now time.Time) {
	said := step.GetSaid()
	_, source, _ := strings.Cut(o.GetName(), ".")
	end := &jobv1.Result{State: failed, Hint: "warren sources test " + source}
	switch {
	case step.GetEnd() == agentlessv1.OrderEnd_ORDER_END_DONE:
		if o.book.job.Work.GetAction().GetOptions()["message"] != "" {
			said += " The message was shown to nobody, since the device has no agent."
		}
		end = &jobv1.Result{State: done}
		o.Withdrawn = false
	case o.GetStop() != nil:
		end = o.GetStop()
	case step.GetEnd() == agentlessv1.OrderEnd_ORDER_END_REFUSED:
		end = &jobv1.Result{State: denied, Hint: "a new job, with the name that warren devices shows now"}
	}
	d.conclude(o, end, said, now)
}
