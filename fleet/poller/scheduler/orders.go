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
	"warren/fleet/poller/kind"
	"warren/fleet/source"
	"warren/internal/retry"
)

const (
	// Orders that wait are looked at every orderGap, and ordersAtOnce of them begin. A hub has at
	// most as many calls of its kind under way, since each costs a stack.
	orderGap, ordersAtOnce = 100 * time.Millisecond, 250
	// guestLinger is how long a source that another poller holds stays open after its last
	// order. It outlasts recallWait, so that what the order has changed is reported.
	guestLinger = 10 * time.Second
	// unknownWait is how long an order waits for a device that a complete list lacks.
	unknownWait = time.Minute

	orderDone    = agentlessv1.OrderEnd_ORDER_END_DONE
	orderFailed  = agentlessv1.OrderEnd_ORDER_END_FAILED
	orderRefused = agentlessv1.OrderEnd_ORDER_END_REFUSED
)

var errNotRecorded = errors.New("the command was not sent")

// readyHub is a hub whose source has been polled.
type readyHub struct {
	*hub
	closed <-chan struct{}
	poll   *agentlessv1.Poll
}

// offer lets orders use the hub until ctx ends. p is the source's latest poll.
func (h *hub) offer(ctx context.Context, p *agentlessv1.Poll) {
	if _, known := h.ready.Swap(h, readyHub{h, ctx.Done(), p}); !known {
		context.AfterFunc(ctx, func() { h.ready.Delete(h) })
	}
}

func (h *hub) reports(key string) bool {
	if h.device.task.GetHeld() {
		return true
	}
	_, acted := h.acted.Load(key)
	return acted
}

func (h readyHub) isClosed() bool {
	select {
	case <-h.closed:
		return true
	default:
		return false
	}
}

// carrier has the orders of one stream. Only an order that a kind works on has a goroutine.
type carrier struct {
	*Scheduler
	wake, stepped chan struct{}
	carrying      sync.WaitGroup
	// lastOrder is when each source last had one. Only dispatch uses it.
	lastOrder map[string]time.Time

	mu      sync.Mutex
	orders  map[uint64]*order
	waiting []*order
	// perSource counts the orders, and byHub has those that a kind carries.
	perSource map[string]int
	byHub     map[*hub]*carried
	// next collects steps while the node notes last, which is nil once it has.
	next, last *batch
}

// carried is the orders that one hub has. Its goroutines make the calls.
type carried struct {
	orders     map[*order]bool
	calls      []func()
	goroutines int
}

type order struct {
	id           uint64
	device, name string
	group        *agentlessv1.OrderGroup
	since        time.Time
	// These are guarded by carrier.mu. hub is nil while the order waits, and why says for what.
	hub           *hub
	why, firmware string
	sent, stopped bool
	// cancel ends the kind's context. resume is set while the order is suspended, and woken
	// tells that there has been news since the kind was called.
	cancel, resume func()
	woken          bool
}

func (o *order) source() string { return o.device[:fleet.SourceIDLength] }

// batch is steps that the node writes to disk together.
type batch struct {
	steps   []*agentlessv1.Step
	noted   chan struct{}
	refused []uint64
}

// Carry carries out the orders that receive gives, until that fails. There is one call at a time.
func (s *Scheduler) Carry(ctx context.Context, receive func() (*agentlessv1.Orders, error), send func(*agentlessv1.Steps) error) error {
	c := &carrier{
		Scheduler: s, wake: make(chan struct{}, 1), stepped: make(chan struct{}, 1), lastOrder: map[string]time.Time{},
		orders: map[uint64]*order{}, perSource: map[string]int{}, byHub: map[*hub]*carried{}, next: &batch{noted: make(chan struct{})},
	}
	ctx, cancel := context.WithCancel(ctx)
	defer c.carrying.Wait()
	defer cancel()
	c.carrying.Go(func() { c.dispatch(ctx) })
	c.carrying.Go(func() { c.keepSending(ctx, send) })
	for {
		m, err := receive()
		if err != nil {
			return err
		}
		c.take(m)
	}
}

func (c *carrier) take(m *agentlessv1.Orders) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, group := range m.GetStart() {
		for _, given := range group.GetOrders() {
			if fleet.SourceOf(given.GetDevice()) == "" {
				c.step(&agentlessv1.Step{Id: given.GetId(), End: orderRefused, Said: "the order names no device"})
				continue
			}
			o := &order{id: given.GetId(), device: given.GetDevice(), name: given.GetName(), sent: given.GetSent(), group: group, since: time.Now()}
			c.orders[o.id] = o
			c.waiting = append(c.waiting, o)
			c.perSource[o.source()]++
		}
		group.Orders = nil
		signal(c.wake)
	}
	for _, id := range m.GetStop() {
		if o := c.orders[id]; o != nil {
			o.stopped = true
			if o.hub != nil {
				c.interrupt(o)
			}
		}
	}
	if m.GetNoted() && c.last != nil {
		c.last.refused = m.GetRefused()
		close(c.last.noted)
		c.last = nil
		signal(c.stepped)
	}
}

// step adds to the next batch. c.mu is held.
func (c *carrier) step(s *agentlessv1.Step) *batch {
	c.next.steps = append(c.next.steps, s)
	signal(c.stepped)
	return c.next
}

func (c *carrier) keepSending(ctx context.Context, send func(*agentlessv1.Steps) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.stepped:
		}
		var steps []*agentlessv1.Step
		c.mu.Lock()
		if c.last == nil && len(c.next.steps) > 0 {
			steps = c.next.steps
			c.last = c.next
			c.next = &batch{noted: make(chan struct{})}
		}
		c.mu.Unlock()
		// Orders that end with the stream have no outcome: the node gives them again.
		if steps != nil && (ctx.Err() != nil || send(&agentlessv1.Steps{Steps: steps}) != nil) {
			return
		}
	}
}

// dispatch gives orders to their hubs, and has those open that this poller does not hold.
func (c *carrier) dispatch(ctx context.Context) {
	for ctx.Err() == nil {
		hubs := map[string]readyHub{}
		c.ready.Range(func(_, value any) bool {
			if h := value.(readyHub); !h.isClosed() {
				hubs[h.device.source.GetId()] = h
			}
			return true
		})
		c.mu.Lock()
		waiting := c.waiting
		c.waiting = nil
		for id := range c.perSource {
			c.lastOrder[id] = time.Now()
		}
		for h, has := range c.byHub {
			if hubs[h.device.source.GetId()].hub != h { // they wait for the one that replaces it
				for o := range has.orders {
					c.interrupt(o)
				}
			}
		}
		c.mu.Unlock()
		c.keepOpen(guestLinger)

		room := ordersAtOnce
		waiting = slices.DeleteFunc(waiting, func(o *order) bool { return c.begin(ctx, o, hubs[o.source()], &room) })
		c.mu.Lock()
		c.waiting = append(waiting, c.waiting...)
		c.mu.Unlock()
		switch {
		case room == 0:
			retry.Pause(ctx, orderGap)
		case len(waiting) > 0:
			retry.PauseOrWake(ctx, orderGap, c.wake)
		default:
			retry.PauseOrWake(ctx, time.Second, c.wake)
		}
	}
	c.keepOpen(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.orders {
		if o.hub != nil {
			c.interrupt(o)
		}
	}
}

// interrupt has a kind end an order. c.mu is held, as for resume.
func (c *carrier) interrupt(o *order) {
	o.cancel()
	c.resume(o)
}

func (c *carrier) resume(o *order) {
	if o.woken = o.resume == nil; !o.woken {
		c.call(c.byHub[o.hub], o.resume)
		o.resume = nil
	}
}

// call has a goroutine of the hub make a call. c.mu is held.
func (c *carrier) call(has *carried, call func()) {
	has.calls = append(has.calls, call)
	if has.goroutines == ordersAtOnce {
		return
	}
	has.goroutines++
	c.carrying.Go(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for len(has.calls) > 0 {
			next := has.calls[0]
			has.calls[0], has.calls = nil, has.calls[1:]
			c.mu.Unlock()
			next()
			c.mu.Lock()
		}
		has.goroutines--
	})
}

func (c *carrier) keepOpen(linger time.Duration) {
	for id, last := range c.lastOrder {
		if time.Since(last) >= linger {
			delete(c.lastOrder, id)
			c.ordered.Delete(id)
			signal(c.applied)
		} else if _, known := c.ordered.LoadOrStore(id, true); !known {
			signal(c.applied)
		}
	}
}

// begin starts or ends an order, or tells that it still waits. It takes from room.
func (c *carrier) begin(ctx context.Context, o *order, h readyHub, room *int) (gone bool) {
	key, why, failed := h.find(o)
	var end agentlessv1.OrderEnd
	var firmware string
	switch {
	case failed:
		end = orderFailed
	case why != "":
	case *room == 0 || c.isFull(h.hub):
		why = "its turn had not come"
	default:
		*room--
		if firmware, why = h.check(o, key, false); why != "" {
			end = orderRefused
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case end != 0 || o.stopped:
		c.finish(o, cmp.Or(end, orderFailed), cmp.Or(why, o.why))
	case why != "":
		o.why = why
		return false
	default:
		if !h.device.task.GetHeld() {
			h.acted.Store(key, true)
		}
		if c.byHub[h.hub] == nil {
			c.byHub[h.hub] = &carried{orders: map[*order]bool{}}
		}
		ctx, cancel := context.WithCancel(ctx)
		o.hub = h.hub
		o.why = ""
		o.firmware = firmware
		o.cancel = cancel
		c.byHub[h.hub].orders[o] = true
		given := kind.Order{
			Action: o.group.GetAction(), Key: key, Args: o.group.GetArgs(), Options: o.group.GetOptions(), Sent: o.sent,
			Record: func(ctx context.Context, sent bool) error {
				if sent {
					if _, refusal := h.check(o, key, true); refusal != "" {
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
		c.call(c.byHub[h.hub], func() {
			c.carry(ctx, o, h, func(ctx context.Context) (string, error) { return h.many.Carry(ctx, given) })
		})
	}
	return true
}

// isFull keeps new orders from queueing before one whose device has just woken.
func (c *carrier) isFull(h *hub) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byHub[h] != nil && c.byHub[h].goroutines == ordersAtOnce
}

// carry calls the kind, and has the order end or be suspended.
func (c *carrier) carry(ctx context.Context, o *order, h readyHub, call kind.Suspended) {
	var said string
	last := ctx.Err() != nil
	err := h.device.guard(func() (err error) {
		said, err = call(ctx)
		return err
	})
	next, suspended := errors.AsType[kind.Suspended](err)
	if !suspended || last {
		c.ended(o, h, said, err, ctx.Err() != nil)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o.resume = func() { c.carry(ctx, o, h, next) }
	if o.woken || ctx.Err() != nil {
		c.resume(o)
	}
}

// find gives the key of an order's device, or why the order waits or has failed.
func (h readyHub) find(o *order) (key, why string, failed bool) {
	if h.hub == nil {
		return "", "the poller has not been able to open the source", false
	}
	key, known := h.devices.Key(o.device)
	_, listens := h.many.(kind.Listener)
	switch {
	case known:
		return key, "", false
	case h.poll.GetState() != agentlessv1.PollState_POLL_STATE_ONLINE:
		return "", cmp.Or(h.poll.GetReason(), "the source is not online"), false
	case listens && o.group.GetAction() != "forget":
		return "", "the poller has not heard of the device", false
	}
	return "", "the source no longer has the device", time.Since(o.since) >= unknownWait
}

// check refuses an order that is not for this device. Names come through controllers, so a
// person may have signed one device's name with another's ID. It is repeated before sending, since
// the name that it first sees may be one that a controller has recalled.
func (h readyHub) check(o *order, key string, sending bool) (firmware, refusal string) {
	if action := o.group.GetAction(); !slices.Contains(h.device.kind.GetActions(), action) {
		return "", fmt.Sprintf("a %s source has no action %.20q", h.device.kind.GetName(), action)
	}
	p, status := h.readStatus(key, false)
	if len(p.GetEvents()) > 0 && h.reports(key) { // which are handed over only once
		h.queue.Add(&agentlessv1.Poll{Device: p.GetDevice(), Events: p.GetEvents()}, 0)
	}
	if p.GetInventory() == nil {
		return "", "a fault in warren ended the attempt; the poller's log has the details"
	}
	// A device may have been renamed since its command went out.
	if usual, distinct := source.DeviceNames(h.device.source.Source, p.GetInventory().GetOrigin()); !o.sent && o.name != usual && o.name != distinct {
		return "", h.device.text(fmt.Sprintf("the device with this ID is called %s, not what the job says", usual))
	}
	if sending && status.Hearsay {
		return "", "the device has not confirmed its name since the poller started; run the job again once it has reported"
	}
	return p.GetInventory().GetHardware().GetFirmware(), ""
}

// record is kind.Order.Record.
func (c *carrier) record(ctx context.Context, o *order, sent bool) error {
	c.mu.Lock()
	o.sent = o.sent && sent
	b := c.step(&agentlessv1.Step{Id: o.id, Sent: sent, Firmware: o.firmware})
	c.mu.Unlock()
	select {
	case <-ctx.Done():
		return errNotRecorded
	case <-b.noted:
	}
	if slices.Contains(b.refused, o.id) {
		return errNotRecorded
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o.sent = sent
	return nil
}

// ended takes what the kind has returned.
func (c *carrier) ended(o *order, h readyHub, said string, err error, cancelled bool) {
	end := orderDone
	if err != nil {
		end, said = orderFailed, err.Error()
	}
	said = h.device.text(said)
	c.mu.Lock()
	defer c.mu.Unlock()
	o.cancel()
	delete(c.byHub[o.hub].orders, o)
	if len(c.byHub[o.hub].orders) == 0 {
		delete(c.byHub, o.hub)
	}
	o.hub = nil
	if err != nil && !o.stopped && (cancelled || h.isClosed()) {
		o.why = said
		o.since = time.Now()
		c.waiting = append(c.waiting, o)
		signal(c.wake)
		return
	}
	c.finish(o, end, said)
}

// finish gives an order its last step. c.mu is held.
func (c *carrier) finish(o *order, end agentlessv1.OrderEnd, said string) {
	delete(c.orders, o.id)
	if c.perSource[o.source()]--; c.perSource[o.source()] == 0 {
		delete(c.perSource, o.source())
	}
	c.step(&agentlessv1.Step{Id: o.id, Sent: o.sent, End: end, Said: said})
}
