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
	// dispatchInterval is how often waiting orders are looked at.
	dispatchInterval = 100 * time.Millisecond
	// ordersAtOnce is how many orders begin in one round of dispatch. It also bounds the calls into
	// one device set that run at once, since each costs a stack.
	ordersAtOnce = 250
	// unheldLinger is how long a source that another poller holds stays open after its last order.
	// It is longer than recallWait, so that the order's effect is reported.
	unheldLinger = 10 * time.Second
	// missingDeviceWait is how long an order waits for a device that the complete list of an online
	// source lacks.
	missingDeviceWait = time.Minute

	orderDone    = agentlessv1.OrderEnd_ORDER_END_DONE
	orderFailed  = agentlessv1.OrderEnd_ORDER_END_FAILED
	orderRefused = agentlessv1.OrderEnd_ORDER_END_REFUSED
)

var errNotRecorded = errors.New("the command was not sent")

// readySet is a device set whose source has been polled, so that it can take orders.
type readySet struct {
	*setRunner
	closed <-chan struct{}   // closed when the runner stops
	poll   *agentlessv1.Poll // the latest poll of the source
}

// acceptOrders lets orders use the device set until ctx ends. p is the source's latest poll.
func (runner *setRunner) acceptOrders(ctx context.Context, p *agentlessv1.Poll) {
	if _, known := runner.readySets.Swap(runner, readySet{runner, ctx.Done(), p}); !known {
		context.AfterFunc(ctx, func() { runner.readySets.Delete(runner) })
	}
}

// shouldReport reports whether this poller reports a device: always if it holds the source, and
// otherwise only after an order for the device.
func (runner *setRunner) shouldReport(key string) bool {
	if runner.device.task.GetHeld() {
		return true
	}
	_, ordered := runner.orderedKeys.Load(key)
	return ordered
}

func (runner readySet) isClosed() bool {
	select {
	case <-runner.closed:
		return true
	default:
		return false
	}
}

// carrier carries out the orders of one stream from the node. An order has a goroutine only while a
// kind works on it.
type carrier struct {
	*Scheduler
	// wake is signalled when orders begin to wait, and stepsReady when a batch may be ready to send.
	wake, stepsReady chan struct{}
	running          sync.WaitGroup
	// lastOrder is when each source last had an unfinished order, by its ID. Only dispatch uses it.
	lastOrder map[string]time.Time

	mu      sync.Mutex
	orders  map[uint64]*order
	waiting []*order
	// countBySource counts the unfinished orders by the source's ID.
	countBySource map[string]int
	// bySet holds the orders that have been passed to a kind.
	bySet map[*setRunner]*setOrders
	// nextBatch collects steps while the node writes the batch unconfirmed to disk. unconfirmed is
	// nil once the node has confirmed it.
	nextBatch, unconfirmed *batch
}

// setOrders holds the orders that one device set works on, the queue of pending calls into the
// kind, and the number of goroutines that make these calls.
type setOrders struct {
	orders     map[*order]bool
	calls      []func()
	goroutines int
}

// order is the state of one job's work for one device.
type order struct {
	id           uint64
	device, name string // the device's ID, and the name that the job gives it
	group        *agentlessv1.OrderGroup
	waitingSince time.Time
	// The remaining fields are guarded by carrier.mu. runner is nil while the order waits, and
	// waitReason then says why.
	runner               *setRunner
	waitReason, firmware string
	sent, stopped        bool
	// cancel ends the context that the kind was given. resume is set while the order is suspended.
	// woken means that the order was woken while it was not suspended, so that it must go on at
	// once when the kind suspends it.
	cancel, resume func()
	woken          bool
}

func (o *order) sourceID() string { return o.device[:fleet.SourceIDLength] }

// batch holds steps that the node writes to disk together.
type batch struct {
	steps   []*agentlessv1.Step
	noted   chan struct{} // closed once the node has written them
	refused []uint64      // the IDs of orders that must not send their command after all
}

// Carry carries out the orders that receive returns, until receive fails. Only one call of Carry
// runs at a time.
func (s *Scheduler) Carry(ctx context.Context, receive func() (*agentlessv1.Orders, error), send func(*agentlessv1.Steps) error) error {
	c := &carrier{
		Scheduler: s, wake: make(chan struct{}, 1), stepsReady: make(chan struct{}, 1), lastOrder: map[string]time.Time{},
		orders: map[uint64]*order{}, countBySource: map[string]int{}, bySet: map[*setRunner]*setOrders{}, nextBatch: &batch{noted: make(chan struct{})},
	}
	ctx, cancel := context.WithCancel(ctx)
	defer c.running.Wait()
	defer cancel()
	c.running.Go(func() { c.dispatch(ctx) })
	c.running.Go(func() { c.sendLoop(ctx, send) })
	for {
		message, err := receive()
		if err != nil {
			return err
		}
		c.accept(message)
	}
}

// accept applies one message from the node: new orders, orders to stop, and the confirmation of the
// last batch.
func (c *carrier) accept(message *agentlessv1.Orders) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, group := range message.GetStart() {
		for _, given := range group.GetOrders() {
			if fleet.SourceOf(given.GetDevice()) == "" {
				c.addStep(&agentlessv1.Step{Id: given.GetId(), End: orderRefused, Said: "the order names no device"})
				continue
			}
			o := &order{id: given.GetId(), device: given.GetDevice(), name: given.GetName(), sent: given.GetSent(), group: group, waitingSince: time.Now()}
			c.orders[o.id] = o
			c.waiting = append(c.waiting, o)
			c.countBySource[o.sourceID()]++
		}
		group.Orders = nil
		signal(c.wake)
	}
	for _, id := range message.GetStop() {
		if o := c.orders[id]; o != nil {
			o.stopped = true
			if o.runner != nil {
				c.interrupt(o)
			}
		}
	}
	if message.GetNoted() && c.unconfirmed != nil {
		c.unconfirmed.refused = message.GetRefused()
		close(c.unconfirmed.noted)
		c.unconfirmed = nil
		signal(c.stepsReady)
	}
}

// addStep adds a step to the next batch, and returns that batch. The caller holds c.mu.
func (c *carrier) addStep(s *agentlessv1.Step) *batch {
	c.nextBatch.steps = append(c.nextBatch.steps, s)
	signal(c.stepsReady)
	return c.nextBatch
}

// sendLoop sends batches of steps to the node, each after the one before has been confirmed.
func (c *carrier) sendLoop(ctx context.Context, send func(*agentlessv1.Steps) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.stepsReady:
		}
		var steps []*agentlessv1.Step
		c.mu.Lock()
		if c.unconfirmed == nil && len(c.nextBatch.steps) > 0 {
			steps = c.nextBatch.steps
			c.unconfirmed = c.nextBatch
			c.nextBatch = &batch{noted: make(chan struct{})}
		}
		c.mu.Unlock()
		if steps == nil {
			continue
		}
		// Orders that end with the stream get no outcome, since the node gives them again.
		if ctx.Err() != nil || send(&agentlessv1.Steps{Steps: steps}) != nil {
			return
		}
	}
}

// dispatch passes waiting orders to their device sets until ctx ends. It has the scheduler open the
// sources that have orders, even if another poller holds them.
func (c *carrier) dispatch(ctx context.Context) {
	for ctx.Err() == nil {
		sets := map[string]readySet{}
		c.readySets.Range(func(_, value any) bool {
			if runner := value.(readySet); !runner.isClosed() {
				sets[runner.device.source.GetId()] = runner
			}
			return true
		})
		c.mu.Lock()
		waiting := c.waiting
		c.waiting = nil
		for id := range c.countBySource {
			c.lastOrder[id] = time.Now()
		}
		for runner, active := range c.bySet {
			if sets[runner.device.source.GetId()].setRunner != runner { // the runner has stopped, so its orders wait for the next one
				for o := range active.orders {
					c.interrupt(o)
				}
			}
		}
		c.mu.Unlock()
		c.updateOpenSources(unheldLinger)

		room := ordersAtOnce
		waiting = slices.DeleteFunc(waiting, func(o *order) bool { return c.tryStart(ctx, o, sets[o.sourceID()], &room) })
		c.mu.Lock()
		c.waiting = append(waiting, c.waiting...)
		c.mu.Unlock()
		switch {
		case room == 0:
			retry.Pause(ctx, dispatchInterval)
		case len(waiting) > 0:
			retry.PauseOrWake(ctx, dispatchInterval, c.wake)
		default:
			retry.PauseOrWake(ctx, time.Second, c.wake)
		}
	}
	c.updateOpenSources(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.orders {
		if o.runner != nil {
			c.interrupt(o)
		}
	}
}

// interrupt cancels an order that a kind works on, and resumes it so that the kind notices. The
// caller holds c.mu.
func (c *carrier) interrupt(o *order) {
	o.cancel()
	c.resume(o)
}

// resume continues a suspended order. An order that is not suspended is marked as woken instead.
// The caller holds c.mu.
func (c *carrier) resume(o *order) {
	if o.resume == nil {
		o.woken = true
		return
	}
	o.woken = false
	c.enqueueCall(c.bySet[o.runner], o.resume)
	o.resume = nil
}

// enqueueCall queues a call into a device set, and starts a goroutine for the queue unless the set
// has ordersAtOnce of them. The caller holds c.mu.
func (c *carrier) enqueueCall(active *setOrders, call func()) {
	active.calls = append(active.calls, call)
	if active.goroutines == ordersAtOnce {
		return
	}
	active.goroutines++
	c.running.Go(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for len(active.calls) > 0 {
			next := active.calls[0]
			active.calls[0] = nil
			active.calls = active.calls[1:]
			c.mu.Unlock()
			next()
			c.mu.Lock()
		}
		active.goroutines--
	})
}

// updateOpenSources tells the scheduler to keep the sources open that had an order within linger,
// and to release the others.
func (c *carrier) updateOpenSources(linger time.Duration) {
	for id, last := range c.lastOrder {
		if time.Since(last) >= linger {
			delete(c.lastOrder, id)
			c.sourcesWithOrders.Delete(id)
			signal(c.workChanged)
		} else if _, known := c.sourcesWithOrders.LoadOrStore(id, true); !known {
			signal(c.workChanged)
		}
	}
}

// tryStart passes a waiting order to its kind, or ends it if it has failed, is refused or was
// stopped. It returns false if the order has to go on waiting. room is how many orders may still
// start in this round, and tryStart counts it down.
func (c *carrier) tryStart(ctx context.Context, o *order, runner readySet, room *int) (doneWaiting bool) {
	key, why, failed := runner.findDevice(o)
	var end agentlessv1.OrderEnd
	var firmware string
	switch {
	case failed:
		end = orderFailed
	case why != "":
	case *room == 0 || c.isFull(runner.setRunner):
		why = "its turn had not come"
	default:
		*room--
		if firmware, why = runner.verifyOrder(o, key, false); why != "" {
			end = orderRefused
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case end != 0 || o.stopped:
		c.finish(o, cmp.Or(end, orderFailed), cmp.Or(why, o.waitReason))
	case why != "":
		o.waitReason = why
		return false
	default:
		if !runner.device.task.GetHeld() {
			runner.orderedKeys.Store(key, true)
		}
		if c.bySet[runner.setRunner] == nil {
			c.bySet[runner.setRunner] = &setOrders{orders: map[*order]bool{}}
		}
		ctx, cancel := context.WithCancel(ctx)
		o.runner = runner.setRunner
		o.waitReason = ""
		o.firmware = firmware
		o.cancel = cancel
		c.bySet[runner.setRunner].orders[o] = true
		given := c.kindOrder(o, runner, key)
		carry := func(ctx context.Context) (string, error) { return runner.set.Carry(ctx, given) }
		c.enqueueCall(c.bySet[runner.setRunner], func() { c.callKind(ctx, o, runner, carry) })
	}
	return true
}

// kindOrder returns an order in the form that a kind takes. The caller holds c.mu.
func (c *carrier) kindOrder(o *order, runner readySet, key string) kind.Order {
	return kind.Order{
		Action: o.group.GetAction(), Key: key, Args: o.group.GetArgs(), Options: o.group.GetOptions(), Sent: o.sent,
		Record: func(ctx context.Context, sent bool) error {
			if sent {
				if _, refusal := runner.verifyOrder(o, key, true); refusal != "" {
					return errors.New(refusal)
				}
			}
			return c.record(ctx, o, sent)
		},
		Wake: func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.resume(o)
		},
	}
}

// isFull reports whether all goroutines of a device set are busy. New orders then wait, so that
// they do not queue ahead of an order whose device has just woken.
func (c *carrier) isFull(runner *setRunner) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bySet[runner] != nil && c.bySet[runner].goroutines == ordersAtOnce
}

// callKind makes one call into the kind, and then ends or suspends the order. A call that begins
// after ctx has ended is the last, and cannot suspend the order.
func (c *carrier) callKind(ctx context.Context, o *order, runner readySet, call kind.Suspended) {
	var outcome string
	lastCall := ctx.Err() != nil
	err := runner.device.catchPanic(func() (err error) {
		outcome, err = call(ctx)
		return err
	})
	next, suspended := errors.AsType[kind.Suspended](err)
	if !suspended || lastCall {
		c.kindReturned(o, runner, outcome, err, ctx.Err() != nil)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o.resume = func() { c.callKind(ctx, o, runner, next) }
	if o.woken || ctx.Err() != nil {
		c.resume(o)
	}
}

// findDevice returns the key of an order's device. If there is none, why gives the reason, and
// failed says whether the order should fail rather than wait.
func (runner readySet) findDevice(o *order) (key, why string, failed bool) {
	if runner.setRunner == nil {
		return "", "the poller has not been able to open the source", false
	}
	key, known := runner.devices.Key(o.device)
	_, listens := runner.set.(kind.Listener)
	switch {
	case known:
		return key, "", false
	case runner.poll.GetState() != agentlessv1.PollState_POLL_STATE_ONLINE:
		return "", cmp.Or(runner.poll.GetReason(), "the source is not online"), false
	case listens && o.group.GetAction() != "forget":
		return "", "the poller has not heard of the device", false
	}
	return "", "the source no longer has the device", time.Since(o.waitingSince) >= missingDeviceWait
}

// verifyOrder returns a refusal if an order is not meant for this device, and otherwise the
// device's firmware. Names come through controllers, so a person may have signed one device's name
// with another's ID. It is called again with sending set just before the command goes out, since
// the name that the first call saw may have come from a controller. It reads the device, and queues
// the events that this yields.
func (runner readySet) verifyOrder(o *order, key string, sending bool) (firmware, refusal string) {
	if action := o.group.GetAction(); !slices.Contains(runner.device.kind.GetActions(), action) {
		return "", fmt.Sprintf("a %s source has no action %.20q", runner.device.kind.GetName(), action)
	}
	p, status := runner.readWithStatus(key, false)
	if len(p.GetEvents()) > 0 && runner.shouldReport(key) { // Read returns each event only once
		runner.queue.Add(&agentlessv1.Poll{Device: p.GetDevice(), Events: p.GetEvents()}, 0)
	}
	if p.GetInventory() == nil {
		return "", "a fault in warren ended the attempt; the poller's log has the details"
	}
	// The name is not compared once the command has gone out, since the device may have been renamed.
	usual, distinct := source.DeviceNames(runner.device.source.Source, p.GetInventory().GetOrigin())
	if !o.sent && o.name != usual && o.name != distinct {
		return "", runner.device.safeText(fmt.Sprintf("the device with this ID is called %s, not what the job says", usual))
	}
	if sending && status.NameUnconfirmed {
		return "", "the device has not confirmed its name since the poller started; run the job again once it has reported"
	}
	return p.GetInventory().GetHardware().GetFirmware(), ""
}

// record implements kind.Order.Record. It waits until the node has written the step to disk.
func (c *carrier) record(ctx context.Context, o *order, sent bool) error {
	c.mu.Lock()
	o.sent = o.sent && sent
	pending := c.addStep(&agentlessv1.Step{Id: o.id, Sent: sent, Firmware: o.firmware})
	c.mu.Unlock()
	select {
	case <-ctx.Done():
		return errNotRecorded
	case <-pending.noted:
	}
	if slices.Contains(pending.refused, o.id) {
		return errNotRecorded
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o.sent = sent
	return nil
}

// kindReturned finishes an order with the kind's result. An order that failed because it was
// cancelled or its source was closed waits again, unless the node has stopped it.
func (c *carrier) kindReturned(o *order, runner readySet, outcome string, err error, cancelled bool) {
	end := orderDone
	if err != nil {
		end = orderFailed
		outcome = err.Error()
	}
	outcome = runner.device.safeText(outcome)
	c.mu.Lock()
	defer c.mu.Unlock()
	o.cancel()
	delete(c.bySet[o.runner].orders, o)
	if len(c.bySet[o.runner].orders) == 0 {
		delete(c.bySet, o.runner)
	}
	o.runner = nil
	if err != nil && !o.stopped && (cancelled || runner.isClosed()) {
		o.waitReason = outcome
		o.waitingSince = time.Now()
		c.waiting = append(c.waiting, o)
		signal(c.wake)
		return
	}
	c.finish(o, end, outcome)
}

// finish forgets an order, and queues its last step. The caller holds c.mu.
func (c *carrier) finish(o *order, end agentlessv1.OrderEnd, outcome string) {
	delete(c.orders, o.id)
	c.countBySource[o.sourceID()]--
	if c.countBySource[o.sourceID()] == 0 {
		delete(c.countBySource, o.sourceID())
	}
	c.addStep(&agentlessv1.Step{Id: o.id, Sent: o.sent, End: end, Said: outcome})
}
