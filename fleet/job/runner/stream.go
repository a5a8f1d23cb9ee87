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

// An order is one run of a job on a sensor or a virtual machine, and an order set has the orders of
// one version of a job. A separate process, the poller program, executes them: the node sends it
// orders, and it responds with steps, which report progress. Before the program sends a command to
// a device, it reports a step with Sent, and waits until the node has saved that. So a crash never
// causes a command to be repeated.

// keepStreaming keeps a stream open to the poller program while there are order sets.
func (d *orderDispatcher) keepStreaming(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.streamWanted:
		}

		streaming, closeStream := context.WithCancel(ctx)
		d.mu.Lock()
		d.closeStream = closeStream
		if len(d.sets) == 0 {
			closeStream()
		}
		d.mu.Unlock()

		// Carry connects to the program, and blocks while the stream is served.
		err := streaming.Err()
		if err == nil {
			err = d.runner.cfg.Carry(streaming, func(program job.Program) error { return d.serveStream(streaming, program) })
		}

		// The stream has ended, so its orders have to be handed over again on the next stream.
		d.mu.Lock()
		for _, o := range d.inProgram {
			d.releaseOrder(o)
		}
		broken := err != nil && streaming.Err() == nil
		d.outgoing = nil
		if broken {
			d.streamFailure = "the poller program takes no orders: " + strings.ToValidUTF8(err.Error(), "?")
		}
		d.mu.Unlock()

		closeStream()
		if broken {
			retry.Pause(ctx, time.Second)
		}
		d.requestRecheck()
	}
}

// serveStream sends orders to the poller program and receives their steps, until the stream breaks.
func (d *orderDispatcher) serveStream(ctx context.Context, program job.Program) error {
	d.mu.Lock()
	d.outgoing = &agentlessv1.Orders{}
	d.streamFailure = ""
	d.mu.Unlock()
	d.requestRecheck()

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
			message := d.outgoing
			d.outgoing = &agentlessv1.Orders{}
			d.mu.Unlock()
			if program.Send(message) != nil { // Receive returns the error
				return
			}
		}
	})

	for {
		steps, err := program.Receive()
		if err != nil {
			return err
		}
		d.recordSteps(steps.GetSteps())
	}
}

// dispatchOrders hands orders to the poller program. If two are for the same device and action, an
// order whose command was sent goes first, and otherwise the older order.
func (d *orderDispatcher) dispatchOrders(ready []*order) {
	rank := func(o *order) int64 {
		if o.GetSent() {
			return 0
		}
		return o.set.job.GetCreated()
	}
	slices.SortFunc(ready, func(a, b *order) int { return cmp.Compare(rank(a), rank(b)) })

	groups := map[*orderSet]*agentlessv1.OrderGroup{}
	for _, o := range ready {
		if d.busy[o.activity()] != nil {
			o.set.blocked = true
			continue
		}

		// The orders of one set share a group, which has the action and its unsealed arguments.
		group := groups[o.set]
		if group == nil {
			w := o.set.job.Work
			args, err := o.set.job.PolledArgs(d.runner.cfg.Key)
			if err != nil {
				d.endAttempt(o, newOutcome(denied, "warren sensors set, with the password", "%s", err), "", d.runner.now())
				continue
			}
			group = &agentlessv1.OrderGroup{Action: job.PolledAction(w), Args: args, Options: w.GetAction().GetOptions()}
			groups[o.set] = group
			d.outgoing.Start = append(d.outgoing.Start, group)
			trySignal(d.toSend)
		}

		d.lastID++
		o.id = d.lastID
		d.inProgram[d.lastID] = o
		d.busy[o.activity()] = o
		group.Orders = append(group.Orders, &agentlessv1.Order{Id: o.id, Device: o.GetDevice(), Name: o.GetName(), Sent: o.GetSent()})
	}
}

// releaseOrder records that the poller program no longer has an order.
func (d *orderDispatcher) releaseOrder(o *order) {
	if o.id != 0 {
		delete(d.inProgram, o.id)
		delete(d.busy, o.activity())
		o.id = 0
		d.freed = true
	}
}

// recordSteps saves the progress that the poller program reports, and only then lets the program
// know which commands it may send.
func (d *orderDispatcher) recordSteps(steps []*agentlessv1.Step) {
	d.mu.Lock()
	defer d.mu.Unlock()

	plan := d.runner.cfg.Plan()
	now := d.runner.now()
	rulesBySet := map[*orderSet]orderRules{}
	sending := map[*orderSet][]*order{}
	for _, step := range steps {
		o := d.inProgram[step.GetId()]
		// The order is no longer with the program, so its command must not be sent.
		if o == nil {
			d.outgoing.Refused = append(d.outgoing.Refused, step.GetId())
			continue
		}

		set := o.set
		if _, cached := rulesBySet[set]; !cached {
			rulesBySet[set] = d.currentRules(plan, set, now)
		}
		set.unsaved[o] = true
		switch {
		case step.GetEnd() != agentlessv1.OrderEnd_ORDER_END_UNSPECIFIED:
			o.Sent = step.GetSent()
			d.applyFinalStep(o, step, now)
			continue
		case !step.GetSent(): // the command has not gone out after all
			o.Sent = false
			set.nextCheck = time.Time{}
			continue
		}

		// The program is about to send the command. This is the last chance to refuse it.
		if outcome := rulesBySet[set].stopReason(o, now); outcome != nil && o.GetStop() == nil {
			d.stopOrder(o, outcome, now)
		}
		if o.GetStop() != nil {
			d.outgoing.Refused = append(d.outgoing.Refused, o.id)
			continue
		}

		o.Sent = true
		o.Firmware = cmp.Or(o.GetFirmware(), step.GetFirmware())
		sending[set] = append(sending[set], o)
		if o.GetAsleep() { // it was reported as waiting for its device
			o.Asleep = false
			o.Said = "" // the reason for that wait
			o.markChanged()
		}
	}

	// A command whose step cannot be saved must not be sent.
	for set := range rulesBySet {
		err := set.save()
		for _, o := range sending[set] {
			if err != nil && o.id != 0 {
				d.outgoing.Refused = append(d.outgoing.Refused, o.id)
				d.stopOrder(o, d.runner.unrecordedResult(err), now)
			}
		}
	}

	d.outgoing.Noted = true // acknowledges the steps, so all commands that were not refused may go out
	trySignal(d.toSend)
	trySignal(d.wake)
	d.notifyWaiters()
}

// applyFinalStep ends an order's attempt. Success counts even if the order was asked to stop.
func (d *orderDispatcher) applyFinalStep(o *order, step *agentlessv1.Step, now time.Time) {
	message := step.GetSaid()
	_, source, _ := strings.Cut(o.GetName(), ".")
	end := &jobv1.Result{State: failed, Hint: "warren sources test " + source}
	switch {
	case step.GetEnd() == agentlessv1.OrderEnd_ORDER_END_DONE:
		if o.set.job.Work.GetAction().GetOptions()["message"] != "" {
			message += " The message was shown to nobody, since the device has no agent."
		}
		end = &jobv1.Result{State: done}
		o.Withdrawn = false
	case o.GetStop() != nil:
		end = o.GetStop()
	case step.GetEnd() == agentlessv1.OrderEnd_ORDER_END_REFUSED:
		end = &jobv1.Result{State: denied, Hint: "a new job, with the name that warren devices shows now"}
	}

	d.endAttempt(o, end, message, now)
}
