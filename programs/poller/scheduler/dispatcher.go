package scheduler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet"
	"warren/fleet/source"
	"warren/internal/retry"
	"warren/programs/poller/kind"
)

const (
	// dispatchInterval is how often the waiting orders are checked.
	dispatchInterval = 100 * time.Millisecond
	// maxConcurrentOrders is how many orders may start in one round of dispatchLoop. It also bounds
	// the concurrent calls into one device set, since each call costs a goroutine's stack.
	maxConcurrentOrders = 250
	// sourceLinger is how long a source that another poller holds stays open here after its last
	// order. It is longer than recallWait, so that the order's effect gets reported.
	sourceLinger = 10 * time.Second
	// missingDeviceWait is how long an order waits for a device that is missing although its source
	// is online and has listed all its devices.
	missingDeviceWait = time.Minute

	orderDone    = agentlessv1.OrderEnd_ORDER_END_DONE
	orderFailed  = agentlessv1.OrderEnd_ORDER_END_FAILED
	orderRefused = agentlessv1.OrderEnd_ORDER_END_REFUSED
)

var errNotRecorded = errors.New("the command was not sent")

// readySet is a device set whose source has been polled, so that it can take orders.
type readySet struct {
	*setRunner
	stopped  <-chan struct{}   // closed when the runner stops
	lastPoll *agentlessv1.Poll // the latest poll of the source
}

// acceptOrders makes the device set available to orders until ctx ends. p is the source's latest
// poll.
func (runner *setRunner) acceptOrders(ctx context.Context, p *agentlessv1.Poll) {
	if _, known := runner.readySets.Swap(runner, readySet{runner, ctx.Done(), p}); !known {
		context.AfterFunc(ctx, func() { runner.readySets.Delete(runner) })
	}
}

// shouldReport reports whether this poller is to report a device. The poller that holds the source
// reports all devices. Any other poller reports only the devices for which it has had an order.
func (runner *setRunner) shouldReport(key string) bool {
	if runner.device.task.GetHeld() {
		return true
	}
	_, hadOrder := runner.keysWithOrders.Load(key)
	return hadOrder
}

func (runner readySet) isStopped() bool {
	select {
	case <-runner.stopped:
		return true
	default:
		return false
	}
}

// dispatcher carries out the orders that arrive on one stream from the node. An order is one job's
// work for one device. The dispatcher sends each order's progress back as steps, which the node
// writes to disk. An order has a goroutine only while a kind works on it.
type dispatcher struct {
	*Scheduler
	// wake is signalled when orders are added to waiting. stepsReady is signalled when a batch may
	// be ready to send.
	wake, stepsReady chan struct{}
	running          sync.WaitGroup
	// lastOrderAt maps a source's ID to the last time at which the source had an unfinished order.
	// Only dispatchLoop uses it.
	lastOrderAt map[string]time.Time

	mu sync.Mutex
	// orders holds all unfinished orders by ID. waiting lists those that no kind is working on.
	orders  map[uint64]*order
	waiting []*order
	// countBySource counts the unfinished orders by the source's ID.
	countBySource map[string]int
	// bySet holds the orders that have been passed to a kind, by device set.
	bySet map[*setRunner]*setOrders
	// nextBatch collects new steps while the node is busy with the previous batch. unconfirmed is
	// that previous batch, and is nil once the node has confirmed that the batch is on disk.
	nextBatch, unconfirmed *batch
}

// setOrders holds the orders that one device set is working on.
type setOrders struct {
	orders map[*order]bool
	// calls is the queue of pending calls into the kind.
	calls []func()
	// workers is the number of goroutines that are making these calls.
	workers int
}

// order is the state of one job's work for one device.
type order struct {
	id                   uint64
	deviceID, deviceName string // as the job gives them
	group                *agentlessv1.OrderGroup
	waitingSince         time.Time
	// The remaining fields are guarded by dispatcher.mu. runner is nil while the order waits, and
	// waitReason then says why.
	runner *setRunner
	// firmware is the firmware that the device had when the order began.
	waitReason, firmware string
	// sent means that the command may have been sent. stopped means that the node has asked for the
	// order to end.
	sent, stopped bool
	// cancel ends the context that the kind was given. resume continues the order, and is set only
	// while the order is suspended.
	cancel, resume func()
	// woken means that the order was woken while it was not suspended. It is then resumed as soon
	// as the kind suspends it.
	woken bool
}

func (o *order) sourceID() string { return o.deviceID[:fleet.SourceIDLength] }

// batch holds steps that the node writes to disk together.
type batch struct {
	steps   []*agentlessv1.Step
	written chan struct{} // closed once the node has written the steps
	refused []uint64      // the IDs of orders that must not send their command after all
}

// Carry carries out the orders that receive returns, and passes their progress to send. It returns
// when receive fails. Only one call of Carry runs at a time.
func (s *Scheduler) Carry(ctx context.Context, receive func() (*agentlessv1.Orders, error), send func(*agentlessv1.Steps) error) error {
	d := &dispatcher{
		Scheduler: s, wake: make(chan struct{}, 1), stepsReady: make(chan struct{}, 1), lastOrderAt: map[string]time.Time{},
		orders: map[uint64]*order{}, countBySource: map[string]int{}, bySet: map[*setRunner]*setOrders{}, nextBatch: &batch{written: make(chan struct{})},
	}

	ctx, cancel := context.WithCancel(ctx)
	defer d.running.Wait()
	defer cancel()

	d.running.Go(func() { d.dispatchLoop(ctx) })
	d.running.Go(func() { d.sendLoop(ctx, send) })

	for {
		message, err := receive()
		if err != nil {
			return err
		}
		d.applyMessage(message)
	}
}

// applyMessage applies one message from the node. The message may hold new orders, the IDs of
// orders to stop, and the confirmation of the last batch.
func (d *dispatcher) applyMessage(message *agentlessv1.Orders) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, group := range message.GetStart() {
		for _, request := range group.GetOrders() {
			if fleet.SourceOf(request.GetDevice()) == "" {
				d.addStep(&agentlessv1.Step{Id: request.GetId(), End: orderRefused, Said: "the order names no device"})
				continue
			}
			o := &order{id: request.GetId(), deviceID: request.GetDevice(), deviceName: request.GetName(), sent: request.GetSent(), group: group, waitingSince: time.Now()}
			d.orders[o.id] = o
			d.waiting = append(d.waiting, o)
			d.countBySource[o.sourceID()]++
		}
		group.Orders = nil
		wakeReader(d.wake)
	}

	for _, id := range message.GetStop() {
		if o := d.orders[id]; o != nil {
			o.stopped = true
			if o.runner != nil {
				d.interruptOrder(o)
			}
		}
	}

	// GetNoted means that the node has written the last batch to disk.
	if message.GetNoted() && d.unconfirmed != nil {
		d.unconfirmed.refused = message.GetRefused()
		close(d.unconfirmed.written)
		d.unconfirmed = nil
		wakeReader(d.stepsReady)
	}
}

// addStep adds a step to the next batch, and returns that batch. The caller holds d.mu.
func (d *dispatcher) addStep(s *agentlessv1.Step) *batch {
	d.nextBatch.steps = append(d.nextBatch.steps, s)
	wakeReader(d.stepsReady)
	return d.nextBatch
}

// sendLoop sends batches of steps to the node. It sends a batch only after the node has confirmed
// the previous one.
func (d *dispatcher) sendLoop(ctx context.Context, send func(*agentlessv1.Steps) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.stepsReady:
		}

		var steps []*agentlessv1.Step
		d.mu.Lock()
		if d.unconfirmed == nil && len(d.nextBatch.steps) > 0 {
			steps = d.nextBatch.steps
			d.unconfirmed = d.nextBatch
			d.nextBatch = &batch{written: make(chan struct{})}
		}
		d.mu.Unlock()
		if steps == nil {
			continue
		}

		// Orders that are cut off by the end of the stream get no outcome, since the node sends
		// them again on the next stream.
		if ctx.Err() != nil || send(&agentlessv1.Steps{Steps: steps}) != nil {
			return
		}
	}
}

// dispatchLoop passes waiting orders to their device sets until ctx ends. It makes the scheduler
// open the sources that have orders, even if another poller holds those sources.
func (d *dispatcher) dispatchLoop(ctx context.Context) {
	for ctx.Err() == nil {
		// Find the device set that is ready for each source.
		setBySource := map[string]readySet{}
		d.readySets.Range(func(_, value any) bool {
			if runner := value.(readySet); !runner.isStopped() {
				setBySource[runner.device.source.GetId()] = runner
			}
			return true
		})

		// Take the waiting orders, and note which sources still have unfinished orders.
		d.mu.Lock()
		waiting := d.waiting
		d.waiting = nil
		for id := range d.countBySource {
			d.lastOrderAt[id] = time.Now()
		}
		for runner, active := range d.bySet {
			// If a runner has stopped, interrupt its orders, which then wait for the source's next
			// runner.
			if setBySource[runner.device.source.GetId()].setRunner != runner {
				for o := range active.orders {
					d.interruptOrder(o)
				}
			}
		}
		d.mu.Unlock()
		d.updateOpenSources(sourceLinger)

		// Start as many orders as the quota allows, and put the others back.
		quota := maxConcurrentOrders
		waiting = slices.DeleteFunc(waiting, func(o *order) bool { return d.tryStartOrder(ctx, o, setBySource[o.sourceID()], &quota) })
		d.mu.Lock()
		d.waiting = append(waiting, d.waiting...)
		d.mu.Unlock()

		// If the quota is used up, new orders must not bring the next round forward.
		switch {
		case quota == 0:
			retry.Pause(ctx, dispatchInterval)
		case len(waiting) > 0:
			retry.PauseOrWake(ctx, dispatchInterval, d.wake)
		default:
			retry.PauseOrWake(ctx, time.Second, d.wake)
		}
	}

	// The stream has ended, so release the sources and interrupt the orders that are under way.
	d.updateOpenSources(0)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.orders {
		if o.runner != nil {
			d.interruptOrder(o)
		}
	}
}

// interruptOrder cancels an order that a kind is working on, and resumes the order so that the kind
// notices. The caller holds d.mu.
func (d *dispatcher) interruptOrder(o *order) {
	o.cancel()
	d.resumeOrder(o)
}

// resumeOrder continues a suspended order. An order that is not suspended is marked as woken
// instead. The caller holds d.mu.
func (d *dispatcher) resumeOrder(o *order) {
	if o.resume == nil {
		o.woken = true
		return
	}
	o.woken = false
	d.enqueueCall(d.bySet[o.runner], o.resume)
	o.resume = nil
}

// enqueueCall queues a call into a device set. It also starts a worker for the queue, unless the
// set has maxConcurrentOrders workers already. The caller holds d.mu.
func (d *dispatcher) enqueueCall(active *setOrders, call func()) {
	active.calls = append(active.calls, call)
	if active.workers == maxConcurrentOrders {
		return
	}

	active.workers++
	d.running.Go(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		for len(active.calls) > 0 {
			next := active.calls[0]
			active.calls[0] = nil
			active.calls = active.calls[1:]
			d.mu.Unlock()
			next()
			d.mu.Lock()
		}
		active.workers--
	})
}

// updateOpenSources tells the scheduler which sources to keep open for orders. A source is released
// once its last order is as old as linger.
func (d *dispatcher) updateOpenSources(linger time.Duration) {
	for id, last := range d.lastOrderAt {
		if time.Since(last) >= linger {
			delete(d.lastOrderAt, id)
			d.sourcesWithOrders.Delete(id)
			wakeReader(d.workChanged)
		} else if _, known := d.sourcesWithOrders.LoadOrStore(id, true); !known {
			wakeReader(d.workChanged)
		}
	}
}

// tryStartOrder passes a waiting order to its kind. It ends the order instead if the order has
// failed, is refused or was stopped. It returns false if the order has to keep waiting. *quota is
// how many orders may still start in this round, and tryStartOrder decrements it.
func (d *dispatcher) tryStartOrder(ctx context.Context, o *order, runner readySet, quota *int) (doneWaiting bool) {
	key, reason, failed := runner.findDevice(o)
	// end stays 0 unless the order is to end.
	var end agentlessv1.OrderEnd
	var firmware string
	switch {
	case failed:
		end = orderFailed
	// The device is not available yet.
	case reason != "":
	case *quota == 0 || d.isFull(runner.setRunner):
		reason = "its turn had not come"
	default:
		*quota--
		if firmware, reason = runner.verifyOrder(o, key, false); reason != "" {
			end = orderRefused
		}
	}

	// End the order, let it wait, or pass it to the kind.
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case end != 0 || o.stopped:
		d.finishOrder(o, cmp.Or(end, orderFailed), cmp.Or(reason, o.waitReason))
	case reason != "":
		o.waitReason = reason
		return false
	default:
		if !runner.device.task.GetHeld() {
			runner.keysWithOrders.Store(key, true)
		}
		if d.bySet[runner.setRunner] == nil {
			d.bySet[runner.setRunner] = &setOrders{orders: map[*order]bool{}}
		}

		ctx, cancel := context.WithCancel(ctx)
		o.runner = runner.setRunner
		o.waitReason = ""
		o.firmware = firmware
		o.cancel = cancel
		d.bySet[runner.setRunner].orders[o] = true

		kindOrder := d.newKindOrder(o, runner, key)
		carry := func(ctx context.Context) (string, error) { return runner.set.Carry(ctx, kindOrder) }
		d.enqueueCall(d.bySet[runner.setRunner], func() { d.callKind(ctx, o, runner, carry) })
	}
	return true
}

// newKindOrder converts an order to the form that a kind takes. The caller holds d.mu.
func (d *dispatcher) newKindOrder(o *order, runner readySet, key string) kind.Order {
	return kind.Order{
		Action: o.group.GetAction(), Key: key, Args: o.group.GetArgs(), Options: o.group.GetOptions(), Sent: o.sent,
		Record: func(ctx context.Context, sent bool) error {
			if sent {
				if _, refusal := runner.verifyOrder(o, key, true); refusal != "" {
					return errors.New(refusal)
				}
			}
			return d.recordSent(ctx, o, sent)
		},
		Wake: func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.resumeOrder(o)
		},
	}
}

// isFull reports whether a device set has as many busy workers as it may have. New orders then
// wait, so that they do not queue ahead of an order whose device has just woken up.
func (d *dispatcher) isFull(runner *setRunner) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bySet[runner] != nil && d.bySet[runner].workers == maxConcurrentOrders
}

// callKind makes one call into the kind, and then ends or suspends the order. A call that begins
// after ctx has ended is the last one, and cannot suspend the order.
func (d *dispatcher) callKind(ctx context.Context, o *order, runner readySet, call kind.Suspended) {
	var outcome string
	lastCall := ctx.Err() != nil
	err := runner.device.catchPanic(func() (err error) {
		outcome, err = call(ctx)
		return err
	})

	next, suspended := errors.AsType[kind.Suspended](err)
	if !suspended || lastCall {
		d.applyKindResult(o, runner, outcome, err, ctx.Err() != nil)
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	o.resume = func() { d.callKind(ctx, o, runner, next) }
	if o.woken || ctx.Err() != nil {
		d.resumeOrder(o)
	}
}

// findDevice returns the key of an order's device. If the device is not found, it returns a reason,
// and failed says whether the order should fail rather than wait.
func (runner readySet) findDevice(o *order) (key, reason string, failed bool) {
	if runner.setRunner == nil {
		return "", "the poller has not been able to open the source", false
	}

	key, known := runner.devices.Key(o.deviceID)
	_, listens := runner.set.(kind.Listener)
	switch {
	case known:
		return key, "", false
	case runner.lastPoll.GetState() != agentlessv1.PollState_POLL_STATE_ONLINE:
		return "", cmp.Or(runner.lastPoll.GetReason(), "the source is not online"), false
	// A kind that listens may still hear from the device, so the order keeps waiting, unless it is
	// only to forget the device.
	case listens && o.group.GetAction() != "forget":
		return "", "the poller has not heard of the device", false
	}
	return "", "the source no longer has the device", time.Since(o.waitingSince) >= missingDeviceWait
}

// verifyOrder checks that an order is meant for the device with the given key. It returns the
// device's firmware, or else the reason for refusing the order. The check is needed because names
// come through controllers, so a person may have signed one device's name together with another
// device's ID.
//
// verifyOrder is called when the order starts, and again, with sending set, just before the command
// goes out. The second call requires a name that the device itself has confirmed, since the first
// call may have seen a name from a controller.
func (runner readySet) verifyOrder(o *order, key string, sending bool) (firmware, refusal string) {
	if action := o.group.GetAction(); !slices.Contains(runner.device.kind.GetActions(), action) {
		return "", fmt.Sprintf("a %s source has no action %.20q", runner.device.kind.GetName(), action)
	}

	// Reading the device consumes its events, so they have to be queued here.
	p, status := runner.readDeviceAndStatus(key, false)
	if len(p.GetEvents()) > 0 && runner.shouldReport(key) {
		runner.queue.Add(&agentlessv1.Poll{Device: p.GetDevice(), Events: p.GetEvents()}, 0)
	}
	// The inventory is missing only if the kind has panicked.
	if p.GetInventory() == nil {
		return "", "a fault in warren ended the attempt; the poller's log has the details"
	}

	// The name is not compared once the command has gone out, since the device may have been renamed.
	usualName, distinctName := source.DeviceNames(runner.device.source.Source, p.GetInventory().GetOrigin())
	if !o.sent && o.deviceName != usualName && o.deviceName != distinctName {
		return "", runner.device.safeText(fmt.Sprintf("the device with this ID is called %s, not what the job says", usualName))
	}
	if sending && status.NameUnconfirmed {
		return "", "the device has not confirmed its name since the poller started; run the job again once it has reported"
	}
	return p.GetInventory().GetHardware().GetFirmware(), ""
}

// recordSent implements kind.Order.Record. It tells the node whether the order's command may have
// been sent, and waits until the node has written that step to disk.
func (d *dispatcher) recordSent(ctx context.Context, o *order, sent bool) error {
	d.mu.Lock()
	// Clear o.sent at once, but set it only after the node has confirmed the step.
	o.sent = o.sent && sent
	pending := d.addStep(&agentlessv1.Step{Id: o.id, Sent: sent, Firmware: o.firmware})
	d.mu.Unlock()

	select {
	case <-ctx.Done():
		return errNotRecorded
	case <-pending.written:
	}
	if slices.Contains(pending.refused, o.id) {
		return errNotRecorded
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	o.sent = sent
	return nil
}

// applyKindResult finishes an order with the kind's result. If the order has failed because it was
// cancelled or its source was closed, it goes back to waiting instead, unless the node has stopped
// it.
func (d *dispatcher) applyKindResult(o *order, runner readySet, outcome string, err error, cancelled bool) {
	end := orderDone
	if err != nil {
		end = orderFailed
		outcome = err.Error()
	}
	outcome = runner.device.safeText(outcome)

	d.mu.Lock()
	defer d.mu.Unlock()
	o.cancel()
	delete(d.bySet[o.runner].orders, o)
	if len(d.bySet[o.runner].orders) == 0 {
		delete(d.bySet, o.runner)
	}
	o.runner = nil

	if err != nil && !o.stopped && (cancelled || runner.isStopped()) {
		o.waitReason = outcome
		o.waitingSince = time.Now()
		d.waiting = append(d.waiting, o)
		wakeReader(d.wake)
		return
	}
	d.finishOrder(o, end, outcome)
}

// finishOrder forgets an order, and queues its last step. The caller holds d.mu.
func (d *dispatcher) finishOrder(o *order, end agentlessv1.OrderEnd, outcome string) {
	delete(d.orders, o.id)
	d.countBySource[o.sourceID()]--
	if d.countBySource[o.sourceID()] == 0 {
		delete(d.countBySource, o.sourceID())
	}
	d.addStep(&agentlessv1.Step{Id: o.id, Sent: o.sent, End: end, Said: outcome})
}
